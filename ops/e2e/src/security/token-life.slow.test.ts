/** Tokens warn before they end, are extended without a new secret, and can outlast the person who made them. */
import { join } from "node:path";
import { API } from "@patina/contract";
import { type CommandResult, type Fleet, type Host, outputOf, runPatina, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { enrol, joinToken } from "../testing/enrolling.ts";
import { startQuietFleet } from "../testing/fleets.ts";
import { clientWith, isAccepted, newToken } from "../testing/listeners.ts";
import { checkpointOf } from "../testing/undoing.ts";

vi.setConfig({ testTimeout: 180_000 });

const WITHIN_MS = 60_000;
const IAD = ["--region", "iad"];

let fleet: Fleet;
let first: Host;
let second: Host;

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 2 });
  [first, second] = [fleet.host("iad-1"), fleet.host("iad-2")];
  await fleet.addSigner(first);
});
afterAll(async () => fleet.stop());

const idOf = (token: string): string => /[0-9a-f]{16}/.exec(token)?.[0] ?? "";

async function extend(token: string, time: string): Promise<CommandResult> {
  return fleet.patina("token", "extend", token, "--expires", time, ...IAD);
}

async function untilAccepted(tokens: readonly string[], wanted: readonly boolean[]): Promise<void> {
  for (const host of [first, second]) {
    let found: boolean[] = [];
    const look = async (): Promise<boolean> => {
      found = await Promise.all(tokens.map(async (token) => isAccepted(host, token)));
      return found.join() === wanted.join();
    };
    await until(() => `${host.name} answers ${wanted.join()}, not ${found.join()}`, look, WITHIN_MS);
  }
}

/** Returns a function that runs commands as this person. */
async function person(name: string): Promise<(...args: string[]) => Promise<CommandResult>> {
  const out = join(fleet.dir, name);
  await outputOf(
    fleet.patina("tls", "client", "--ca", fleet.authority("iad"), "--name", name, "--right", "operate", "--out", out),
  );
  return async (...args) => runPatina([...args, ...IAD], { ...fleet.env, PATINA_IDENTITY: out });
}

async function warningsOf(host: Host): Promise<string> {
  return String((await host.readiness()).warnings);
}

test("revoking a person shows her tokens, and keeps the chosen ones, also through a rollback", async () => {
  const alice = await person("alice");
  const make = async (right: string, name: string): Promise<string> =>
    (await outputOf(alice("token", "create", "--right", right, "--name", name))).trim();
  const tokens = [await make("write", "scheduler"), await make("operate", "drainer"), await make("operate", "laptop")];
  const [scheduler = "", drainer = "", laptop = ""] = tokens.map(idOf);
  await outputOf(alice("token", "extend", drainer, "--expires", "200d"));
  await fleet.untilEqual("iad");
  const before = await checkpointOf(fleet);

  const revoke = ["revoke", "certificate", join(fleet.dir, "alice/iad.crt")];
  expect((await alice(...revoke, "--keep-issued")).stderr).toContain("as another operator");
  expect((await fleet.patina(...revoke, ...IAD, "--keep", "0123")).stderr).toContain("nothing was revoked");
  const { status, stderr } = await fleet.patina(...revoke, ...IAD, "--keep", `${scheduler},${drainer}`);
  expect(status, stderr).toBe(0);
  for (const line of [`keep token ${scheduler} (write) scheduler`, `revoke token ${laptop} (operate) laptop`])
    expect(stderr).toContain(line);
  await untilAccepted(tokens, [true, true, false]);
  await outputOf(extend(scheduler, "300d"));
  const listed = async (): Promise<unknown> => (await first.client.call(API.listTokens)).tokens;
  await fleet.untilEqual("iad");
  const kept = await listed();

  await outputOf(fleet.patina("region", "rollback", ...IAD, "--to", before));
  await untilAccepted(tokens, [true, true, false]);
  expect(await listed()).toEqual(kept);
  for (const id of [scheduler, drainer]) await outputOf(fleet.patina("revoke", "token", id, ...IAD));
});

test("an extension on one side of a cut does not revive a token that the other side has revoked", async () => {
  const token = await newToken(fleet, "iad", "--right", "read");
  const path = { id: idOf(token) };
  await fleet.cutOff([second]);
  await first.client.call(API.revokeToken, { path });
  await second.client.call(API.extendToken, { path, body: { expires_in_seconds: 200 * 86_400 } });
  await fleet.heal();
  await fleet.untilEqual("iad", WITHIN_MS);
  await untilAccepted([token], [false]);
  expect(await extend(token, "365d")).toMatchObject({ status: 3, stderr: expect.stringContaining("has no token") });
});

test("credentials in use warn before their end, and last longer once they are extended", async () => {
  const tokens = [
    await newToken(fleet, "iad", "--right", "read", "--name", "proxy"),
    await newToken(fleet, "iad", "--right", "operate"),
    await newToken(fleet, "iad", "--right", "read"),
  ];
  const [proxy = "", operating = "", idle = ""] = tokens;
  const { token: joining } = await joinToken(fleet, "--network", "127.0.0.0/8");
  expect(await outputOf(fleet.patina("token", "list", ...IAD))).toMatch(
    new RegExp(`${idOf(joining)} +127.0.0.0/8 +join`),
  );
  const bob = await person("bob");
  expect((await extend(proxy, "1d")).stderr).toContain("already");
  // A token could otherwise extend itself without an operator's signature.
  const unsigned = { path: { id: idOf(operating) }, body: { expires_in_seconds: 200 * 86_400 } };
  await expect(clientWith(first, `Bearer ${operating}`).call(API.extendToken, unsigned)).rejects.toMatchObject({
    code: "right-missing",
  });

  await fleet.skip({ hours: 70 * 24 });
  expect([await isAccepted(first, proxy), await isAccepted(first, operating)]).toEqual([true, true]);
  await outputOf(bob("token", "list"));
  const ending = [...[proxy, operating, joining].map(idOf), "patina://iad/client/operate/bob"];
  const warnsOf = async (host: Host): Promise<number> => {
    const said = await warningsOf(host);
    return ending.filter((id) => said.includes(id)).length;
  };
  for (const host of [first, second])
    await until(`${host.name} warns`, async () => (await warnsOf(host)) === ending.length, WITHIN_MS);
  const { stdout } = await fleet.patina("status");
  expect(stdout).toMatch(new RegExp(`warning .*the token ${idOf(proxy)} of "proxy" expires .*patina token extend`));
  expect(stdout).not.toContain(idOf(idle));
  const onPage = async (): Promise<boolean> =>
    (await first.client.call(API.getClusterReport)).notices.some(({ text }) => text.includes(idOf(proxy)));
  await until("the page warns", onPage, WITHIN_MS);
  expect(await second.metric("patina_findings", 'fault="expiring-tokens",level="warning"')).toBe(1);

  for (const token of [proxy, operating, joining]) await outputOf(extend(token, "365d"));
  await outputOf((await person("bob"))("token", "list"));
  await until("the warnings are gone", async () => (await warnsOf(second)) === 0, WITHIN_MS);
  await fleet.skip({ hours: 30 * 24 });
  await untilAccepted(tokens, [true, true, false]);
  const host = fleet.blankHost("iad");
  await outputOf(enrol(host, first, joining));
  await outputOf(fleet.patina("revoke", "token", idOf(joining), ...IAD));
  expect((await extend(joining, "400d")).status).toBe(3);
  expect((await enrol(fleet.blankHost("iad"), first, joining)).stderr).toContain("was revoked");
});
