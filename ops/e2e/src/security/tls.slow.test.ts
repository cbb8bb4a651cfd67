/** `patina tls` and its effects in a running fleet: rotated keys, and renewed, expired and invalid certificates. */
import { copyFileSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PatinaClient } from "@patina/api";
import { API } from "@patina/contract";
import { must } from "@patina/base";
import { memberPathsIn, openAuthorityDir, renewMember, type ShownCertificate } from "@patina/provisioning";
import { type Fleet, type Host, NO_CREDENTIALS, runAgent, runPatina, until, withoutTls } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

let fleet: Fleet;
let agents: readonly Host[];
let authority: string;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 2, iad: 3 }, NO_CREDENTIALS);
  agents = fleet.hosts("iad");
  authority = fleet.authority("iad");
});

afterAll(async () => fleet.stop());

const agent = (i: number): Host => must(agents[i], "an agent");

/** Needs no certificate, since these tests let them expire and replace their authority. */
const clientOf = ({ api }: Host): PatinaClient => new PatinaClient(withoutTls(api));

async function tls(...args: readonly string[]): Promise<string> {
  const { status, stdout, stderr } = await runPatina(["tls", ...args]);
  expect(status, stderr).toBe(0);
  return stdout;
}

async function shown(file: string): Promise<ShownCertificate[]> {
  return (JSON.parse(await tls("show", file, "-o", "json")) as { certificates: ShownCertificate[] }).certificates;
}

async function metric(of: Host, line: string): Promise<number | undefined> {
  const text = await clientOf(of).text("/metrics");
  const found = text.split("\n").find((it) => it.startsWith(`${line} `));
  return found === undefined ? undefined : Number(found.slice(line.length + 1));
}

async function untilMetric(of: Host, line: string, value: number): Promise<void> {
  await until(`${line} is ${value} at ${of.name}`, async () => (await metric(of, line)) === value);
}

const REACHABLE = "patina_peers_reachable";
const ALIVE = 'patina_members{state="alive"}';

async function whole(): Promise<void> {
  for (const each of agents) {
    await untilMetric(each, REACHABLE, 2);
    expect(await metric(each, ALIVE)).toBe(2);
  }
}

describe("patina tls", () => {
  test("creates an authority once, and replaces it only with --replace, after which members trust both", async () => {
    const dir = join(fleet.dir, "made");
    await tls("ca", dir, "--region", "ams");
    const modes = ["ca.key", "keyring.json", "ca.crt"].map((name) => statSync(join(dir, name)).mode & 0o777);
    expect(modes).toEqual([0o600, 0o600, 0o644]);
    const [first] = await shown(join(dir, "ca.crt"));
    expect(first).toMatchObject({ kind: "authority", cluster: "ams", node: null, expired: false });
    const again = await runPatina(["tls", "ca", dir, "--region", "ams"]);
    expect([again.status, again.stderr.includes("--replace")]).toEqual([6, true]);
    const foreign = await runPatina(["tls", "ca", dir, "--region", "fra", "--replace"]);
    expect([foreign.status, await shown(join(dir, "ca.crt"))]).toEqual([2, [first]]);
    await tls("ca", dir, "--region", "ams", "--replace");
    const [second, old] = await shown(join(dir, "ca.crt"));
    expect([old, second?.fingerprint === old?.fingerprint]).toEqual([first, false]);
  });

  test("issues all files of a member, and renews its certificate for the same node", async () => {
    const [dir, out] = [join(fleet.dir, "issuing"), join(fleet.dir, "issued")];
    await tls("ca", dir, "--region", "ams", "--days", "30");
    await tls("issue", "--ca", dir, "--out", out, "--role", "global", "--days", "7");
    const { cert, key, keyring, ca } = memberPathsIn(out);
    const [member] = await shown(cert);
    expect(member).toMatchObject({ kind: "member", cluster: "ams", role: "global", expired: false });
    expect(member?.node).toMatch(/^[0-9a-f]{32}$/);
    const days = (Date.parse(member?.valid_until ?? "") - Date.parse(member?.valid_from ?? "")) / 86_400_000;
    expect(Math.round(days)).toBe(7);
    expect([key, keyring].map((path) => statSync(path).mode & 0o777)).toEqual([0o600, 0o600]);
    expect(readFileSync(ca, "utf8")).toBe(readFileSync(join(dir, "ca.crt"), "utf8"));
    expect((await runPatina(["tls", "issue", "--ca", dir, "--out", out])).status).toBe(6);
    await tls("issue", "--ca", dir, "--out", out, "--renew");
    const [renewed] = await shown(cert);
    expect([renewed?.node, renewed?.role]).toEqual([member?.node, "global"]);
    expect(renewed?.fingerprint).not.toBe(member?.fingerprint);
    expect((await runPatina(["tls", "show", key])).status).toBe(1); // Private keys are not shown.
    expect((await runPatina(["tls", "issue", "--ca", dir, "--out", join(dir, "x"), "--node", "worker-1"])).status).toBe(
      2,
    );
    expect((await runPatina(["tls", "issue", "--ca", fleet.dir, "--out", join(dir, "x")])).status).toBe(1);
  });

  test("issues a certificate for the node of a data directory", async () => {
    const out = join(fleet.dir, "known");
    await tls("issue", "--ca", authority, "--out", out, "--node-dir", agent(0).nodeDir);
    const members = await clientOf(agent(0)).request<{ self: { nodeId: string } }>("/v1/members");
    expect((await shown(memberPathsIn(out).cert))[0]?.node).toBe(members.self.nodeId);
  });

  test("shows a keyring without its keys, and rotates the key in the right order of steps only", async () => {
    const dir = join(fleet.dir, "rotating");
    await tls("ca", dir, "--region", "ams");
    const ring = join(dir, "keyring.json");
    const uses = async (): Promise<unknown> => JSON.parse(await tls("show", ring, "-o", "json"));
    expect((await runPatina(["tls", "rotate", "use", ring])).status).toBe(2);
    await tls("rotate", "install", ring);
    expect(await uses()).toEqual({
      keys: [
        { epoch: 1, use: "seals" },
        { epoch: 2, use: "accepted" },
      ],
    });
    expect((await runPatina(["tls", "rotate", "remove", ring])).status).toBe(2);
    await tls("rotate", "use", ring);
    await tls("rotate", "remove", ring);
    expect(await uses()).toEqual({ keys: [{ epoch: 2, use: "seals" }] });
    expect(await tls("show", ring)).not.toContain(
      (JSON.parse(readFileSync(ring, "utf8")) as { keys: { key: string }[] }).keys[0]?.key,
    );
    expect(statSync(ring).mode & 0o777).toBe(0o600);
  });
});

describe("in a running fleet", () => {
  test("no region trusts the authority of another region or of the global tier", async () => {
    const fingerprints = await Promise.all(
      ["iad", "global"].map(async (cluster) => (await shown(join(fleet.authority(cluster), "ca.crt")))[0]),
    );
    expect(fingerprints.map((it) => it?.cluster)).toEqual(["iad", "global"]);
    for (const each of fleet.hosts()) {
      const [trusted, ...more] = await shown(memberPathsIn(each.tlsDir).ca);
      expect([trusted?.cluster, more]).toEqual([each.cluster, []]);
    }
  });

  test("a key is rotated without a restart, and no member is suspected or refused", async () => {
    await whole();
    const ring = join(authority, "keyring.json");
    for (const [step, sealing, newest] of [
      ["install", 1, 2],
      ["use", 2, 2],
      ["remove", 2, 2],
    ] as const) {
      await tls("rotate", step, ring);
      for (const each of agents) copyFileSync(ring, memberPathsIn(each.tlsDir).keyring);
      for (const each of agents) {
        await untilMetric(each, 'patina_key_epoch{key="newest"}', newest);
        await untilMetric(each, 'patina_key_epoch{key="sealing"}', sealing);
      }
    }
    await whole();
    for (const each of agents) {
      expect(each.log()).not.toMatch(/member is (suspect|dead)/);
      expect(await clientOf(each).text("/metrics")).not.toContain("patina_refused_total{");
    }
  });

  test("a certificate is renewed without a restart, and a key that does not match changes nothing", async () => {
    const expires = 'patina_certificate_expires_timestamp_seconds{of="member"}';
    const before = await metric(agent(0), expires);
    const { key } = memberPathsIn(agent(0).tlsDir);
    const mine = readFileSync(key);
    writeFileSync(key, readFileSync(memberPathsIn(agent(1).tlsDir).key));
    await untilMetric(agent(0), "patina_security_files_good", 0);
    expect([await metric(agent(0), expires), await metric(agent(0), REACHABLE)]).toEqual([before, 2]);
    writeFileSync(key, mine);
    await untilMetric(agent(0), "patina_security_files_good", 1);
    await tls("issue", "--ca", authority, "--out", agent(0).tlsDir, "--renew", "--days", "700");
    await until(
      "the new certificate is in use",
      async () => ((await metric(agent(0), expires)) ?? Infinity) < (before ?? 0),
    );
    const log = (i: number): string => agent(i).log();
    expect(log(1)).not.toContain("expires soon");
    await tls("issue", "--ca", authority, "--out", agent(1).tlsDir, "--renew", "--days", "29");
    await until("the agent warns about the certificate", async () => log(1).includes("the certificate expires soon"));
    await whole();
  });

  /** Follows "Replacing a CA" in ops/guide/operate/keys.md. */
  test("a region's authority is replaced, and the global tier never loses sight of the region", async () => {
    const routers = fleet.hosts("global");
    const lost: string[] = [];
    let isOver = false;
    const watching = (async () => {
      while (!isOver) {
        const { regions } = await must(routers[0], "a router").client.request<{
          regions: { region: string; grade: string }[];
        }>("/v1/regions");
        for (const { region, grade } of regions) if (grade !== "fresh") lost.push(`${region} is ${grade}`);
      }
    })();
    const spread = (): void => {
      for (const each of agents) copyFileSync(join(authority, "ca.crt"), memberPathsIn(each.tlsDir).ca);
      for (const { etc } of routers) copyFileSync(join(authority, "ca.crt"), join(etc, "tls/regions/iad.crt"));
    };
    const expires = 'patina_certificate_expires_timestamp_seconds{of="member"}';
    const before = await Promise.all(agents.map(async (each) => metric(each, expires)));
    await tls("ca", authority, "--region", "iad", "--replace");
    spread();
    await until("the routers trust both authorities", () =>
      routers.every((it) => it.log().includes("authorities were replaced")),
    );
    for (const each of agents) await tls("issue", "--ca", authority, "--out", each.tlsDir, "--renew", "--days", "300");
    for (const [i, each] of agents.entries()) {
      await until(`${each.name} uses its new certificate`, async () => (await metric(each, expires)) !== before[i]);
    }
    const both = readFileSync(join(authority, "ca.crt"), "utf8");
    const [newest = ""] = both.split(/(?<=-----END CERTIFICATE-----\n)/);
    writeFileSync(join(authority, "ca.crt"), newest);
    spread();
    await whole();
    const client = clientOf(agent(0));
    await client.transact(["INSERT INTO machines (id, app, state) VALUES ('rotated', 'rotated', 'started')"]);
    for (const { api } of routers) {
      const resolve = async () =>
        new PatinaClient(api).request<{ result: string }>("/v1/apps/rotated/placement", { accept: [404, 503] });
      await until("the region publishes", async () => (await resolve()).result === "found");
      const metrics = await new PatinaClient(api).text("/metrics");
      expect(metrics).not.toMatch(/^patina_publications_refused_total\{.+$/m);
    }
    isOver = true;
    await watching;
    expect(lost).toEqual([]);
  });

  test("an agent with an expired certificate works alone, and rejoins once the certificate is renewed", async () => {
    const [lone, ...others] = [agent(2), agent(0), agent(1)];
    await renewMember(lone.tlsDir, await openAuthorityDir(authority), { days: -1, hosts: undefined });
    await lone.stop();
    lone.launch();
    const client = clientOf(lone);
    const isUp = async (): Promise<boolean> =>
      client.request("/livez", { timeoutMs: 1000 }).then(
        () => true,
        () => false,
      );
    await until("the agent is up", isUp);
    await until(
      "the others refuse its connections",
      async () => ((await metric(agent(0), 'patina_refused_total{transport="stream",reason="expired"}')) ?? 0) > 3,
    );
    expect(await metric(lone, REACHABLE)).toBe(0);
    const health = await fetch(`${lone.plainApi}/readyz`);
    expect([health.status, await health.json()]).toMatchObject([
      503,
      { ready: false, certificate_ended: expect.any(String) },
    ]);
    expect((await client.call(API.getReadiness)).reasons?.[0]).toContain("its certificate has expired");
    const write = async (): Promise<boolean> =>
      client.transact(["INSERT OR REPLACE INTO machines (id, app) VALUES ('lone', 'tls')"]).then(
        () => true,
        () => false,
      );
    await fleet.skip({ seconds: 15 }); // An agent waits so long for other members.
    await until("the agent accepts writes", write);
    expect((await client.query("SELECT count(*) FROM machines WHERE id = 'lone'")).rows).toEqual([[1]]);
    expect(lone.log()).toContain("has expired: other members refuse new connections");
    for (const each of others) {
      // They may only now have read that the former authority has gone, which ends the streams that it had signed for.
      await until("the others reach only each other", async () => (await metric(each, REACHABLE)) === 1);
      expect(await metric(each, "patina_quarantined_changes")).toBe(0);
    }
    await tls("issue", "--ca", authority, "--out", lone.tlsDir, "--renew");
    await whole();
    const rows = async (): Promise<unknown> =>
      (await clientOf(agent(0)).query("SELECT id FROM machines WHERE id = 'lone'")).rows;
    await until("its write has replicated", async () => JSON.stringify(await rows()) === '[["lone"]]');
  });
});

describe("an agent with invalid security settings", () => {
  async function start(change: (toml: string) => string): Promise<{ status: number; stderr: string }> {
    const path = join(fleet.dir, "wrong.toml");
    const toml = readFileSync(agent(0).config, "utf8");
    writeFileSync(path, change(toml.replace(agent(0).nodeDir, join(fleet.dir, "wrong"))));
    rmSync(join(fleet.dir, "wrong"), { recursive: true, force: true });
    return runAgent("regional", path);
  }

  test.each([
    [
      "with another cluster's certificate",
      (toml: string) => toml.replaceAll(agent(0).tlsDir, fleet.host("global-1").tlsDir),
      "not a regional member of iad",
    ],
    [
      "without a keyring",
      (toml: string) => toml.replace(/^keyring = .*$/m, ""),
      "streams are secured and datagrams are not",
    ],
    [
      "with both keys and `insecure`",
      (toml: string) => toml.replace(/^keyring/m, "insecure = true\nkeyring"),
      "cannot be combined with gossip.tls or gossip.keyring",
    ],
    ["with missing files", (toml: string) => toml.replace("member.key", "no.key"), "gossip.tls.key"],
    [
      "with no security settings",
      (toml: string) => toml.replace(/^keyring = .*$/m, "").replace(/\[gossip.tls\]\n(.+\n)+/, ""),
      "is not encrypted",
    ],
  ])("%s names the reason and exits with 78", async (_what, change, why) => {
    const { status, stderr } = await start(change);
    expect([status, stderr]).toEqual([78, expect.stringContaining(why)]);
  });

  test("refuses the data directory of another node than its certificate's", async () => {
    await agent(0).stop();
    const path = join(fleet.dir, "swapped.toml");
    writeFileSync(path, readFileSync(agent(0).config, "utf8").replaceAll(agent(0).tlsDir, agent(1).tlsDir));
    const { status, stderr } = await runAgent("regional", path);
    expect([status, stderr]).toEqual([78, expect.stringContaining("the certificate is for node")]);
  });
});
