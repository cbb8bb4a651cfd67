/** Hosts that enrol with a token at a region's signer, without a global tier. `enrol.proof.test.ts` follows them through time. */
import { once } from "node:events";
import { chmodSync, cpSync, existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { createServer as createTlsServer } from "node:tls";
import { EXIT, must } from "@patina/base";
import { API } from "@patina/contract";
import { callSigner } from "@patina/daemon";
import { issueClient, openAuthorityDir } from "@patina/provisioning";
import {
  type Authority,
  createAuthority,
  createMemberKey,
  issueCertificate,
  type KeyPair,
  memberNameOf,
  openAuthorityFile,
  readJoinToken,
  signEnrolmentRequest,
  signJoinToken,
} from "@patina/security";
import { newNodeId } from "@patina/system";
import { type Fleet, type Host, outputOf, PATINA, runPatina, until, untilJoined } from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { certificateOf, enrol, joinToken, keyFileOf } from "../testing/enrolling.ts";
import { startQuietFleet } from "../testing/fleets.ts";

vi.setConfig({ testTimeout: 120_000 });

const HOUR_MS = 3_600_000;
const validity = { fromMs: Date.now() - HOUR_MS, untilMs: Date.now() + HOUR_MS };

let fleet: Fleet;
let signer: Host;
/** Has enrolled, and runs. */
let worker: Host;
let token: string;
let root: Authority;
let signers: Authority;

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 1 });
  signer = fleet.host("iad-1");
  await fleet.addSigner(signer);
  ({ token } = await joinToken(fleet));
  worker = fleet.blankHost("iad");
  await outputOf(enrol(worker, signer, token));
  await worker.start();
  await untilJoined([signer, worker]);
  root = (await openAuthorityDir(fleet.authority("iad"))).authority;
  signers = openAuthorityFile(readFileSync(join(signer.tlsDir, "signers.pem"), "utf8"), "signers.pem");
});
afterAll(async () => fleet.stop());

function nodeOf(host: Host): string {
  return must(memberNameOf(certificateOf(host)), "a member").node;
}

async function call(path: string, more: { identity?: KeyPair; body?: () => Promise<string> }): Promise<unknown> {
  const { authorityKey } = await readJoinToken(token);
  return callSigner({
    url: signer.api,
    path,
    region: "iad",
    authorityKeys: [authorityKey],
    isRevoked: () => false,
    ...more,
  });
}

/** Applies from this process, whose address is 127.0.0.1. */
async function apply(wanted: { token?: string; name?: string; address?: string }): Promise<unknown> {
  const application = { token, name: "applicant", address: "127.0.0.1", ...wanted };
  return call(API.enrol.path, { body: async () => signEnrolmentRequest(application, await createMemberKey()) });
}

async function tokenBy(authority: Authority, more: object = {}): Promise<string> {
  return signJoinToken(authority, { id: "0123456789abcdef", expiresMs: validity.untilMs, networks: [], ...more });
}

function refusal(code: string, text: string): object {
  return { code, message: expect.stringContaining(text), hint: expect.any(String) };
}

test("an enrolled host replicates, and has its keys in its data directory", async () => {
  await worker.client.transact(["INSERT INTO machines (id, app, state) VALUES ('m-1', 'web', 'started')"]);
  await until(
    "the signer has the row",
    async () => (await signer.client.query("SELECT id FROM machines")).rows.length > 0,
  );
  expect(readdirSync(worker.etc).toSorted()).toEqual(["iad.local.toml", "iad.toml"]);
  expect(keyFileOf(worker, "routers/global.crt")).toBe(readFileSync(join(fleet.authority("global"), "ca.crt"), "utf8"));
  expect(certificateOf(worker).checkHost("patina-iad")).toBe("patina-iad");
  expect(signer.logged().find(({ msg }) => msg === "a host has enrolled")).toMatchObject({
    audit: { node: nodeOf(worker) },
  });
});

test("the same line keeps the node, also after the token has expired", async () => {
  const [node, config] = [nodeOf(worker), readFileSync(worker.config, "utf8")];
  await outputOf(enrol(worker, signer, token));
  const late = await enrol(worker, signer, await tokenBy(root, { expiresMs: 1 }));
  expect([late.status, late.stderr]).toEqual([0, expect.stringContaining("has enrolled before")]);
  expect([nodeOf(worker), readFileSync(worker.config, "utf8")]).toEqual([node, config]);
});

test("keys that a volume's group may write, as after a mount by Kubernetes, are closed again", async () => {
  const tls = join(worker.disk, worker.cluster, "tls");
  for (const name of readdirSync(tls)) chmodSync(join(tls, name), statSync(join(tls, name)).mode | 0o060);
  // No signer replaces the files, since the token has expired.
  const joined = await enrol(worker, signer, await tokenBy(root, { expiresMs: 1 }));
  expect(joined.status, joined.stderr).toBe(0);
  expect(statSync(join(tls, "member.key")).mode & 0o777).toBe(0o640);
});

test("name and address have defaults, the token may be in a file or the environment, and a proxy may lead to the signer", async () => {
  const proxy = createServer((from) => {
    const to = connect(Number(new URL(signer.api).port), signer.ip);
    for (const socket of [from, to]) socket.on("error", () => undefined);
    from.pipe(to).pipe(from);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void proxy.close());
  const url = `https://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const host = fleet.blankHost("iad");
  const file = join(fleet.dir, "token.txt");
  writeFileSync(file, `${await tokenBy(root, { networks: ["127.0.0.0/8"] })}\r\n`);
  const first = await host.join(url, "--token-file", file);
  expect(first.stderr).toMatch(new RegExp(`is the worker \\S+ of iad, at ${host.ip},`));
  host.env = { ...host.env, PATINA_JOIN_TOKEN: token };
  await outputOf(host.join(signer.api, "--address", host.address));
  expect(readFileSync(host.config, "utf8")).toContain(`worker = "${/is the worker (\S+)/.exec(first.stderr)?.[1]}"`);
});

test.each([
  ["a signer of another fleet", async () => createAuthority("iad", validity, newNodeId()), true, "from another CA"],
  ["a certificate made with a signer's key", async () => signers, true, "from another CA"],
  ["a worker", async () => root, false, "is not a signer"],
])("%s gets no byte of the token", async (_what, authority, isSigner, text) => {
  const member = { role: "regional", node: newNodeId(), hosts: ["127.0.0.1"], isSigner } as const;
  const { certificate: cert, key } = await issueCertificate(await authority(), member, validity, newNodeId());
  let received = "";
  const server = createTlsServer({ cert, key }, (socket) => {
    socket.on("error", () => undefined).on("data", (bytes) => (received += String(bytes)));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const host = fleet.blankHost("iad");
  const { status, stderr } = await host.join(
    `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
    "--token",
    token,
  );
  await once(server.close(), "close");
  expect([status, stderr, received]).toEqual([1, expect.stringContaining(text), ""]);
  expect([existsSync(host.config), readdirSync(join(host.disk, "iad"))]).toEqual([false, []]);
});

test("the signer refuses tokens that have expired, are for other networks, or are not the operator's", async () => {
  const cases = [
    [await tokenBy(root, { expiresMs: 1 }), "expired at"],
    [await tokenBy(root, { networks: ["10.0.0.0/8"] }), "connects from 127.0.0.1"],
    [await tokenBy(signers), "was not signed by the CA"],
    [await tokenBy({ ...signers, key: keyFileOf(worker, "member.key") }), "was not signed by the CA"],
    [token.slice(0, -9), "incomplete"],
  ] as const;
  for (const [wrong, text] of cases)
    await expect(apply({ token: wrong })).rejects.toMatchObject(refusal("join-token-refused", text));
});

test("a token that the region first sees after its end can be extended, as its refusal says", async () => {
  const id = "00000000000000aa";
  const unlisted = { token: await tokenBy(root, { id, expiresMs: 1 }), name: signer.name };
  await expect(apply(unlisted)).rejects.toMatchObject(refusal("join-token-refused", "expired at"));
  const isListed = async (): Promise<boolean> =>
    (await signer.client.call(API.listTokens)).join_tokens?.some((it) => it.id === id) === true;
  await until("the token is listed", isListed);
  await outputOf(fleet.patina("token", "extend", id, "--region", "iad"));
  // The name is checked last, and keeps this applicant from holding the address of the other tests.
  await expect(apply(unlisted)).rejects.toMatchObject({ code: "name-taken" });
});

test("a host gets no name and no address that is another's", async () => {
  const wide = await tokenBy(root, { networks: ["127.0.0.0/8"] });
  for (const { name, address } of [signer, worker]) {
    await expect(apply({ name })).rejects.toMatchObject(refusal("name-taken", name));
    await expect(apply({ address })).rejects.toMatchObject(refusal("address-refused", "is not 127.0.0.1"));
    await expect(apply({ address, token: wide })).rejects.toMatchObject(
      refusal("address-refused", "is the address of"),
    );
  }
  const twins = ["127.0.2.1", "127.0.2.2"].map(async (address) => apply({ name: "twin", address, token: wide }));
  expect((await Promise.allSettled(twins)).map(({ status }) => status).toSorted()).toEqual(["fulfilled", "rejected"]);
});

test("a new host waits for the address of one that has just crashed", async () => {
  const host = fleet.blankHost("iad");
  await outputOf(enrol(host, signer, token));
  await host.start();
  await untilJoined([signer, worker, host]);
  const former = nodeOf(host);
  await host.loseDisk();
  await outputOf(enrol(host, signer, token));
  expect(nodeOf(host)).not.toBe(former);
  await fleet.discard(host);
});

/** Joins as a start script does, and returns once the command has said that it waits. */
async function joinWaiting(host: Host, name: string, reason: string): Promise<() => Promise<unknown>> {
  const flags = ["--token", token, "--name", name, "--address", host.address, "--etc", host.etc, "--data", host.disk];
  const joining = host.startService("join", [process.execPath, PATINA, "join", signer.api, ...flags, "--no-start"]);
  onTestFinished(async () => joining.stop());
  await until(
    () => `join waits: ${joining.log()}`,
    () => joining.log().includes("Trying again"),
  );
  expect(joining.log()).toContain(reason);
  return async () =>
    until(
      () => `it has joined: ${joining.log()}`,
      () => joining.log().includes(`is the worker ${name}`),
      60_000,
    );
}

test("a copy of a running host is refused, a host that takes a name waits, and one that has moved gets in", async () => {
  const [original, copy] = [fleet.blankHost("iad"), fleet.blankHost("iad")];
  await outputOf(original.join(signer.api, "--token", token, "--name", original.name, "--address", original.address));
  await original.start();
  await untilJoined([signer, worker, original]);
  cpSync(join(original.disk, "iad", "tls"), join(copy.disk, "iad", "tls"), { recursive: true });
  const refused = await copy.join(signer.api, "--token", token, "--name", "other");
  expect(refused).toMatchObject({
    status: EXIT.conflict,
    stderr: expect.stringMatching(/copied disk[^]*delete its data/),
  });
  expect([certificateOf(copy).raw, existsSync(copy.config)]).toEqual([certificateOf(original).raw, false]);

  const untilNamed = await joinWaiting(fleet.blankHost("iad"), original.name, `has the name ${original.name}`);
  await original.stop();
  await untilNamed();
  await outputOf(copy.join(signer.api, "--token", token, "--name", "moved", "--address", copy.address));
  expect(nodeOf(copy)).toBe(nodeOf(original));
  await fleet.discard(original);
});

test("a host waits for a clock that is behind the signer's certificate", async () => {
  const host = fleet.blankHost("iad");
  await host.setClock({ hours: -24 * 400 });
  const untilEnrolled = await joinWaiting(host, host.name, "Check this host's clock");
  await host.correctClock();
  await untilEnrolled();
  expect(existsSync(host.config)).toBe(true);
});

test("only an enrolled host renews, and a signer's key makes no operator", async () => {
  const identity = { certificate: keyFileOf(worker, "member.crt"), key: keyFileOf(worker, "member.key") };
  expect(await call(API.renew.path, { identity })).toMatchObject({
    certificate: identity.certificate,
    signers: [signer.api],
  });
  const listed = await issueCertificate(root, { role: "regional", node: newNodeId() }, validity, newNodeId());
  await expect(call(API.renew.path, { identity: listed })).rejects.toMatchObject(
    refusal("credential-refused", "only enrolled"),
  );
  const global = await issueCertificate(signers, { role: "global", node: newNodeId() }, validity, newNodeId());
  await expect(call(API.renew.path, { identity: global })).rejects.toMatchObject({ code: "credential-refused" });

  const dir = join(fleet.dir, "false-operator");
  const from = { authority: signers, trusted: keyFileOf(worker, "ca.crt"), keyring: "" };
  await issueClient(dir, from, { name: "eve", right: "operate", days: 1 });
  const tried = await runPatina(["token", "list", "--region", "iad"], { ...fleet.env, PATINA_IDENTITY: dir });
  expect(tried.stderr).toContain("credential-refused");
});

test("a revoked token enrols no host, and a revoked host neither renews nor enrols again", async () => {
  const host = fleet.blankHost("iad");
  const revoked = await joinToken(fleet);
  await outputOf(enrol(host, signer, revoked.token));
  await outputOf(fleet.patina("revoke", "token", revoked.token, "--region", "iad"));
  await expect(apply({ token: revoked.token })).rejects.toMatchObject(refusal("join-token-refused", "was revoked"));

  await outputOf(fleet.patina("workers", "remove", "--revoke", nodeOf(host), "--region", "iad"));
  const identity = { certificate: keyFileOf(host, "member.crt"), key: keyFileOf(host, "member.key") };
  await expect(call(API.renew.path, { identity })).rejects.toMatchObject(refusal("credential-refused", "revoked"));
  const again = await enrol(host, signer, token);
  expect([again.status, again.stderr]).toEqual([1, expect.stringContaining("was revoked")]);
});

test("mistakes are named", async () => {
  const host = fleet.blankHost("iad");
  const closed = `https://${host.ip}:${new URL(host.api).port}`;
  const cases = [
    [() => host.join(signer.api), 2, "needs a join token"],
    [() => host.join(signer.api.replace("https", "http"), "--token", token), 2, "not an https:// URL"],
    [() => host.join(closed, "--token", token, "--wait", "0"), 4, "does not answer"],
    [() => enrol(signer, signer, token), 1, "joins with its join bundle"],
    [() => fleet.patina("fleet", "token", "--region", "global"), 2, "only workers enrol"],
    [() => fleet.patina("fleet", "token", "--region", "iad", "--network", "10.0.0.0"), 2, "10.1.0.0/16"],
  ] as const;
  for (const [run, status, text] of cases)
    expect(await run()).toMatchObject({ status, stderr: expect.stringContaining(text) });
});

// It comes last, because the region then has no signer.
test("a revoked signer that still runs enrols no host", async () => {
  await worker.client.request("/v1/revocations", {
    method: "POST",
    body: { id: `host:iad/${(await signer.digest()).node}` },
  });
  await until("its peers tell it", async () => !(await signer.readiness()).ready, 60_000);
  await expect(apply({ name: "late" })).rejects.toMatchObject(refusal("agent-unreachable", "was revoked"));
});
