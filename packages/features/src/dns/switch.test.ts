/** What the DNS answers while its agent is replaced by one with restored data. */
import { must } from "@patina/base";
import { defaultEndpointRules as rules } from "@patina/endpoints";
import { monotonicMs } from "@patina/system";
import { expect, test } from "vitest";
import type { NameChannel } from "./dns-thread.ts";
import { Tiers } from "./testing/tiers.ts";

/** The old agent has answered `web`, `gone` and `nowhere`, and has stopped. */
async function duringSwitch() {
  const clock = { aheadMs: 0 };
  const nowMs = (): number => monotonicMs() + clock.aheadMs;
  let attached: { channel: NameChannel; detach: () => void } | undefined;
  const old = new Tiers().run("web", "iad", ["10.9.9.9"]).run("gone", "fra", ["10.9.9.8"]);
  const dns = await old.atWorker({}, { nowMs, onAttached: (channel, detach) => (attached = { channel, detach }) });
  for (const name of ["web", "gone", "nowhere"]) await dns.find(name);
  const { channel, detach } = must(attached, "a channel");
  detach();
  dns.view.close();
  const resume = async (tiers: Tiers, isSettling = (): boolean => false): Promise<void> => {
    const { view } = await tiers.atWorker();
    const onFault = (thrown: unknown): never => expect.unreachable(String(thrown));
    channel.attach({ view, ownRegion: "iad", rules, nowMs, isSettling, onFault });
  };
  return { dns, clock, resume };
}

test("cached names are answered during a long switch, others wait, and no old answer follows it", async () => {
  const { dns, clock, resume } = await duringSwitch();
  clock.aheadMs += 20_000;
  const waiting = dns.find("restored");
  expect(await dns.find("web")).toBe("10.9.9.9");
  await resume(new Tiers().run("web", "iad", ["10.0.0.1"]).run("restored", "fra", ["10.0.0.2"]));
  expect(await Promise.all([dns.find("web"), dns.find("gone"), waiting])).toEqual(["10.0.0.1", "NXDOMAIN", "10.0.0.2"]);
});

test("an app that the new agent calls unknown keeps its answer until it is known, and a new name waits", async () => {
  const { dns, resume } = await duringSwitch();
  const tiers = new Tiers().run("restored", "fra", ["10.0.0.2"]);
  tiers.isIndexComplete = false;
  await resume(tiers, () => true);
  const waiting = dns.find("new");
  expect([await dns.find("gone"), await dns.find("nowhere")]).toEqual(["10.9.9.8", "NXDOMAIN"]);
  tiers.isIndexComplete = true;
  tiers.run("new", "fra", []).run("gone", "fra", []);
  expect(await waiting).toBe("NXDOMAIN");
  await expect.poll(async () => dns.find("gone"), { timeout: 20_000 }).toBe("NXDOMAIN");
});

test("an inherited answer is not kept for ever", async () => {
  const { dns, clock, resume } = await duringSwitch();
  const tiers = new Tiers();
  tiers.isIndexComplete = false;
  await resume(tiers, () => true);
  expect(await dns.find("gone")).toBe("10.9.9.8");
  clock.aheadMs += 15_000;
  await expect.poll(async () => dns.find("gone"), { timeout: 20_000 }).toBe("SERVFAIL");
});
