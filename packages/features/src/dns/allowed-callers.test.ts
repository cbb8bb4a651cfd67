/** Which callers the DNS answers, and what the agent reports about the others. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { networkInterfaces, tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { streamDecode } from "dns-packet";
import { expect, onTestFinished, test } from "vitest";
import { AllowedCallers, type AllowedCallersOptions } from "./allowed-callers.ts";
import { CallerFilter, type CallerList, REFUSED_MAX } from "./caller-filter.ts";
import type { DnsThread } from "./dns-thread.ts";
import { questionFor, Tiers } from "./testing/tiers.ts";

const STRANGER = "203.0.113.9";
const SOON = { timeout: 20_000 };

function watch(options: Partial<AllowedCallersOptions> = {}) {
  const dir = mkdtempSync(join(tmpdir(), "patina-callers-"));
  const [file, clock] = [join(dir, "dns-callers.txt"), { ms: 0 }];
  let list: CallerList;
  const callers = new AllowedCallers({
    domain: "internal",
    allow: undefined,
    file,
    knownHosts: () => [],
    nowMs: () => clock.ms,
    onChanged: (changed) => (list = changed),
    ...options,
  });
  onTestFinished(() => {
    callers.close();
    rmSync(dir, { recursive: true });
  });
  const refusedOf = async (...addresses: string[]): Promise<string[]> => {
    await callers.refresh();
    const filter = list && new CallerFilter(list);
    return addresses.filter((it) => filter?.allows(it) === false);
  };
  return { callers, file, clock, refusedOf };
}

test("the fleet's file restricts the DNS to private ranges and attached networks, for as long as it exists", async () => {
  const { file, refusedOf } = watch();
  const strangers = [STRANGER, "172.32.0.1", "100.128.0.1", "2001:db8::1"];
  const inside = [
    "127.0.0.9",
    "10.1.2.3",
    "172.31.0.1",
    "192.168.9.9",
    "100.127.0.1",
    "::1",
    "fd00::1",
    "fe80::1%eth0",
  ];
  const own = Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address));
  expect(await refusedOf(...strangers)).toEqual([]);
  writeFileSync(file, "");
  expect(await refusedOf(...inside, ...own, ...strangers)).toEqual(strangers);
  rmSync(file);
  expect(await refusedOf(...strangers)).toEqual([]);
});

test("the setting, the file and the known agents each allow more", async () => {
  const hosts: string[] = [];
  const { file, refusedOf } = watch({ allow: ["2001:DB8:0::7"], knownHosts: () => hosts });
  const all = ["2001:db8::7", "2001:db8:1::1", STRANGER, "198.51.100.7"];
  expect(await refusedOf(...all)).toEqual(all.slice(1));
  writeFileSync(file, "# Half of IPv6, with the mapped IPv4 addresses\n::/1\n");
  expect(await refusedOf(...all)).toEqual(all.slice(2));
  writeFileSync(file, "::/1\r\n203.0.113.0/24 # The office\r\n");
  expect(await refusedOf(...all)).toEqual(all.slice(3));
  hosts.push("198.51.100.7");
  expect(await refusedOf(...all)).toEqual([]);
});

test("a host's name is looked up again only after a refusal, and outlasts the resolver", async () => {
  const answers = [STRANGER, "203.0.113.10"];
  let lookups = 0;
  const lookup = async (): Promise<{ address: string }[]> => {
    const address = answers[lookups++];
    if (address === undefined) throw new Error("the resolver is down");
    return [{ address }];
  };
  const { callers, file, clock, refusedOf } = watch({ lookup });
  writeFileSync(file, "fra-1.example.com\n");
  await expect.poll(async () => refusedOf(...answers), SOON).toEqual(["203.0.113.10"]);
  clock.ms += 3_600_000;
  await callers.refresh();
  expect(lookups).toBe(1);
  for (const expected of [2, 3]) {
    callers.noteRefused(["198.51.100.7"]);
    await expect.poll(async () => [await refusedOf(...answers), lookups], SOON).toEqual([[STRANGER], expected]);
    clock.ms += 3_600_000;
  }
});

test("a damaged or unreadable file is reported, and neither opens the DNS nor loses its callers", async () => {
  const { callers, file, refusedOf } = watch();
  writeFileSync(file, `10.0.0.0/33\n${STRANGER}\nno host\n`);
  expect(await refusedOf(STRANGER, "198.51.100.7")).toEqual(["198.51.100.7"]);
  expect(callers.fault).toMatch(/dns-callers.txt has lines without .*1.*3/);
  rmSync(file);
  mkdirSync(file);
  expect(await refusedOf(STRANGER, "198.51.100.7")).toEqual(["198.51.100.7"]);
  expect(callers.fault).toContain("EISDIR");
  expect(await watch({ file }).refusedOf(STRANGER)).toEqual([STRANGER]);
});

test("the finding names the latest refused callers until they are allowed, or stay away for ten minutes", async () => {
  const { callers, file, clock } = watch({ allow: [] });
  await callers.refresh();
  callers.noteRefused(Array.from({ length: REFUSED_MAX }, (_, n) => `198.51.100.${n}`));
  callers.noteRefused([STRANGER]);
  expect(callers.fault).toContain(`refused ${STRANGER}, `);
  writeFileSync(file, "198.51.100.0/24");
  await callers.refresh();
  expect(callers.fault).toContain(`refused ${STRANGER} within`);
  clock.ms += 600_000;
  expect(callers.fault).toBeUndefined();
});

test("the server's thread refuses a stranger over UDP and TCP, and reports it", async () => {
  const refused = new Set<string>();
  let thread: DnsThread | undefined;
  const served = await new Tiers().run("web", "iad", ["10.0.0.1:80"]).atRouter({
    inThread: true,
    onThread: (started) => (thread = started),
    onRefused: (addresses) => addresses.forEach((it) => refused.add(it)),
  });
  const overTcp = async (): Promise<number> => {
    const question = questionFor("web");
    const socket = connect(served.port, "127.0.0.1").end(Buffer.concat([Buffer.of(0, question.length), question]));
    const reply = await buffer(socket).catch(() => Buffer.alloc(0));
    return reply.length === 0 ? 0 : (streamDecode(reply).answers?.length ?? 0);
  };
  expect([await served.find("web"), await overTcp()]).toEqual(["10.0.0.1", 1]);

  thread?.setCallers(["10.0.0.0/8"]);
  await expect.poll(async () => served.find("web"), SOON).toBe("REFUSED");
  expect((await served.exchange(questionFor("web"))).length).toBe(questionFor("web").length);
  expect(await overTcp()).toBe(0);
  await expect.poll(() => [...refused], SOON).toEqual(["127.0.0.1"]);

  thread?.setCallers(["127.0.0.0/8"]);
  await expect.poll(async () => served.find("web"), SOON).toBe("10.0.0.1");
  expect(await overTcp()).toBe(1);
});

test("a fleet that admits everybody does not lift a host's own restriction", async () => {
  const [open, closed] = [watch(), watch({ allow: [] })];
  for (const { file } of [open, closed]) writeFileSync(file, "0.0.0.0/0\n::/0\n198.51.100.7\n");
  expect(await open.refusedOf(STRANGER, "198.51.100.7")).toEqual([]);
  expect(await closed.refusedOf(STRANGER, "198.51.100.7")).toEqual([STRANGER]);
});
