/**
 * Checks the table "What each secret allows" in security.md, and the statements below it, on an installed fleet. Each holder tries
 * all that it has on every way in. The tests share the fleet and run in order, and each reports all of its differences.
 */
import { X509Certificate } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { hashOf } from "@patina/api";
import { must } from "@patina/base";
import { needs, needsAll } from "@patina/base/testing";
import { textOfKeyRing } from "@patina/checkpoint";
import { API, type Level, LEVELS } from "@patina/contract";
import { openAuthorityDir } from "@patina/provisioning";
import {
  type Authority,
  certificateId,
  createAuthority,
  issueCertificate,
  issueClientCertificate,
  type KeyPair,
} from "@patina/security";
import { newNodeId, systemNow } from "@patina/system";
import { manualText, needsSystemdHosts, runPatina, succeeds, SystemdHosts, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import {
  accountOn,
  authoritiesOf,
  certificatesOf,
  type Holder,
  holding,
  keysOf,
  nodeOf,
  pairsOf,
  processOf,
  storeKeysOf,
  storeLoginsOf,
  tokensOf,
  validFor,
} from "../testing/holders/holder.ts";
import { Recorder } from "../testing/holders/recorder.ts";
import { type Tried, tryRegistrar } from "../testing/holders/registrar.ts";
import { APP, type Cluster, OTHER_APP, PATIENCE_MS, Site, type Target } from "../testing/holders/site.ts";
import { differences, readTable } from "../testing/holders/table.ts";
import { Trials } from "../testing/holders/trial.ts";
import { LISTENERS, rewriteOf } from "../testing/holders/ways.ts";
import { overHttp, type Reply } from "../testing/holders/wire.ts";
import { whereIs } from "../testing/listeners.ts";
import { ROWS } from "../testing/rows.ts";

const HANGS_AFTER_MS = 1_200_000;
const OPTIONS = { ...needsAll(needs("minio", "mcli"), needsSystemdHosts()), timeout: HANGS_AFTER_MS };
const PATIENT = { timeout: PATIENCE_MS, interval: 250 };
/** Long enough to use a credential once on a busy computer. */
const SHORT_LIFE_MS = 45_000;
/** After this many failed publications, a worker has tried both routers. */
const FAILED_PUBLICATIONS = 3;
/** The fewest rows of an app whose deletion is an event. */
const LARGE_APP_ROWS = 10;

let site: Site;
let trials: Trials;
/** What each agent's process has, by the agent's name. */
const processes = new Map<string, Holder>();
/** The valid tokens and client certificates, by their row in the table. */
const clients = new Map<string, Holder>();
let expiring: { readonly holder: Holder; readonly untilMs: number };
const triedRows = new Set<string>();

const keysAt = (agent: string): Holder => must(processes.get(agent), agent);
const copyOfKeysAt = (agent: string): Holder => holding(`a copy of ${agent}`, ...keysAt(agent).texts);
const idOf = (token: string): string => must(token.split("_")[1], "a token's id");
const caOf = async (cluster: Cluster): Promise<Authority> =>
  (await openAuthorityDir(join(site.fleetDir, "authorities", cluster))).authority;
const foreignCa = async (cluster: Cluster): Promise<Authority> => createAuthority(cluster, validFor(), newNodeId());

async function expectRow(row: string, holder: Holder | Tried, home: Cluster = "iad"): Promise<void> {
  triedRows.add(row);
  const found = differences(row, "evidence" in holder ? holder : await trials.run(holder), home);
  expect.soft(found.length, [`${row} (${holder.name})`, ...found].join("\n  ")).toBe(0);
}

async function expectWarm(holder: Holder): Promise<void> {
  expect(await trials.warm(holder), `${holder.name} is accepted at first`).toBe(true);
}

async function clientPair(cluster: Cluster, right: Level, validity = validFor()): Promise<KeyPair> {
  return issueClientCertificate(await caOf(cluster), { name: right, right }, validity, newNodeId());
}

async function clientOf(agent: Target, right: Level): Promise<Holder> {
  // Only the command can sign an operator's token.
  const token = await (right === "operate"
    ? site.patina("token", "create", ...whereIs(agent.cluster), "--right", right)
    : agent.newToken(right, right));
  return holding(`a token and a certificate of ${agent.cluster}`, token, await clientPair(agent.cluster, right));
}

async function collectAndWarm(): Promise<void> {
  const [worker, router] = [site.agent("iad-1"), site.agent("router-1")];
  for (const agent of site.agents) processes.set(agent.name, await processOf(agent));
  trials = new Trials(
    site,
    new Map(site.agents.flatMap(({ name, cluster }) => keysOf(keysAt(name)).map((key) => [key, cluster]))),
  );
  for (const right of LEVELS) clients.set(`A region's \`${right}\` credential`, await clientOf(worker, right));
  for (const right of ["read", "operate"] as const)
    clients.set(`The routers' \`${right}\` credential`, await clientOf(router, right));
  const token = await worker.newToken("expiring", "write", { expires_in_seconds: SHORT_LIFE_MS / 1000 });
  const validity = validFor(SHORT_LIFE_MS);
  const member = await issueCertificate(
    await caOf("iad"),
    { role: "regional", node: newNodeId() },
    validity,
    newNodeId(),
  );
  const secrets = [token, member, await clientPair("iad", "operate", validity)];
  for (const secret of secrets) await expectWarm(holding("a short-lived credential", secret));
  expiring = { holder: holding("expired", ...secrets), untilMs: validity.untilMs };
  for (const holder of [...clients.values(), ...processes.values()]) await expectWarm(holder);
}

async function untilRevokedAt(agents: readonly Target[], node: string): Promise<void> {
  for (const { client } of agents)
    await expect.poll(async () => JSON.stringify(await client.call(API.listRevocations)), PATIENT).toContain(node);
}

/** Writes the rows of a new app as the operator, and returns their keys once iad-1 has them. */
async function newAppAt({ client, name }: Target, app: string, count: number): Promise<{ id: string }[]> {
  const keys = Array.from({ length: count }, (_, n) => ({ id: `${app}-${n}` }));
  await client.request(ROWS, { method: "PUT", body: keys.map(({ id }) => ({ id, app, worker: name })) });
  await expect.poll(async () => rowsOf(app), PATIENT).toHaveLength(count);
  return keys;
}

async function rowsOf(app: string): Promise<readonly unknown[]> {
  return (await site.agent("iad-1").client.query(`SELECT * FROM machines WHERE app = '${app}'`)).rows;
}

/** What iad-1 sends to the server when it publishes and resolves an app, and cannot reach the other router. */
async function workerRequestsTo(server: Recorder): Promise<string[]> {
  const [worker, router] = [site.agent("iad-1"), site.agent("router-1")];
  const { host, client } = worker;
  const paths = (): string[] => server.requests.filter(({ from }) => from === host.ip).map(({ path }) => path);
  const counts = new Set<number>();
  const hasTried = async (): Promise<boolean> => {
    counts.add((await client.call(API.getBorder)).unanswered);
    return counts.size > FAILED_PUBLICATIONS && (paths().length > 0 || server.closed.includes(host.ip));
  };
  await host.run(`ip route add unreachable ${router.host.ip}`);
  server.forget();
  try {
    await newAppAt(worker, newNodeId(), 1);
    await succeeds(client.call(API.getPlacement, { path: { app: newNodeId() } }));
    await until("iad-1 has tried the server", hasTried, PATIENCE_MS);
    return paths();
  } finally {
    await host.run(`ip route delete unreachable ${router.host.ip}`);
  }
}

async function serveAsRouter(pair = must(pairsOf(keysAt("router-2"))[0], "the router's key")): Promise<Recorder> {
  const server = await Recorder.inPlaceOf(site.agent("router-2"), pair);
  onTestFinished(() => server.stop());
  return server;
}

describe("an installed fleet", OPTIONS, () => {
  beforeAll(async () => {
    site = await Site.boot();
    await site.install();
    await collectAndWarm();
  }, HANGS_AFTER_MS);

  afterAll(async () => site.stop());

  test("public strings open nothing, although the agents have cached their owners", async () => {
    const owners = [...clients.values(), ...processes.values()];
    const ofTokens = owners.flatMap(tokensOf).flatMap((token) => [idOf(token), `token:${idOf(token)}`, hashOf(token)]);
    await expectRow(
      "Public certificates, or the ids and hashes of tokens",
      holding("a stranger", ...owners.flatMap(certificatesOf), ...ofTokens),
    );
    await expectRow("Network access to a DNS listener", { ...holding("a resolver"), reachesDns: true });
  });

  test("tokens and client certificates", async () => {
    for (const [row, holder] of clients) await expectRow(row, holder);
    const worker = site.agent("iad-1");
    await expectWarm(holding("a token for the marked app", await worker.newToken(APP, "write", { apps: [APP] })));
    const restricted = holding(OTHER_APP, await worker.newToken(OTHER_APP, "write", { apps: [OTHER_APP] }));
    await expectRow("A token that is restricted to other apps", { ...restricted, isRestricted: true });
    await expectRow("A region's CA key", holding("the CA of iad", await caOf("iad")));
  });

  test("expired, revoked and foreign credentials, and join tokens", async () => {
    const [worker, joinToken] = [site.agent("iad-1"), await site.joinToken()];
    await expectRow("A join token", holding("valid", joinToken));
    await site.patina("revoke", "token", joinToken, "--region", "iad");
    const [token, pair] = [await worker.newToken("revoked", "write"), await clientPair("iad", "operate")];
    for (const secret of [token, pair]) await expectWarm(holding("a credential to revoke", secret));
    for (const id of [`token:${idOf(token)}`, certificateId(new X509Certificate(pair.certificate).serialNumber)])
      await worker.client.call(API.revoke, { body: { id } });
    await until("the credentials have expired", () => systemNow().wallMs > expiring.untilMs, PATIENCE_MS);
    for (const holder of [holding("revoked", joinToken, token, pair), expiring.holder])
      await expectRow("An expired or revoked token or client certificate", holder);

    const [iad, global] = [await foreignCa("iad"), await foreignCa("global")];
    const twins = await Promise.all([
      issueCertificate(iad, { role: "regional", node: nodeOf(keysAt("iad-2")) }, validFor(), newNodeId()),
      issueCertificate(global, { role: "global", node: nodeOf(keysAt("router-2")) }, validFor(), newNodeId()),
      issueClientCertificate(iad, { name: "operate", right: "operate" }, validFor(), newNodeId()),
    ]);
    await expectRow("Another fleet's certificates", holding("with the same names", ...twins));
  });

  test("accounts on hosts", async () => {
    for (const { host, cluster } of [site.agent("iad-1"), site.agent("fra-1"), site.agent("iad-2")]) {
      await host.run("useradd visitor && useradd --groups patina app");
      await expectRow("An ordinary account on a host", await accountOn(host, "visitor"), cluster);
      await expectRow("An account in a worker's group `patina`", await accountOn(host, "app"), cluster);
    }
    await expectRow("An account on a worker that runs `register --consul`", await tryRegistrar(site.agent("iad-1")));
  });

  test("the keys of hosts", async () => {
    await expectRow("A worker's keys", keysAt("fra-1"), "fra");
    await expectRow("An enrolled worker's keys", copyOfKeysAt("iad-2"));
    await expectRow("A signer's keys", keysAt("iad-1"));
    for (const holder of [keysAt("router-1"), copyOfKeysAt("router-2")]) await expectRow("A router's keys", holder);
    await expectRow(
      "Root on a worker that also runs a router",
      await accountOn(site.agent("fra-1").host, "root"),
      "fra",
    );
  });

  test("a writer can change another worker's machines, delete an app and drain a host, but an event names it", async () => {
    const [worker, owner] = [site.agent("iad-1"), site.agent("iad-2")];
    type Act = (headers: Record<string, string>) => Promise<Reply>;
    const http =
      (method: string, path: string, body: unknown, address = worker.address("api.address")): Act =>
      async (headers) =>
        overHttp({ address, method, path, headers, body: JSON.stringify(body) });
    const deletion = (app: string): string => `DELETE FROM machines WHERE app = '${app}'`;
    for (const app of ["claim", "take", "rewrite"]) await newAppAt(owner, app, 1);
    for (const app of ["sql", "corrosion"]) await newAppAt(worker, app, LARGE_APP_ROWS);
    const acts: Readonly<Record<string, Act>> = {
      claim: http("POST", API.handOff.path, { table: "machines", key: "claim-0", claim: true }),
      take: http("POST", API.stepMove.path, { kind: "take", id: "take-0" }),
      rewrite: http(
        "POST",
        API.rewrite.path,
        rewriteOf(
          "machines",
          [{ id: "rewrite-0", app: "rewrite", worker: owner.name, address: "192.0.2.9:80" }],
          false,
        ),
      ),
      erase: http(
        "POST",
        API.rewrite.path,
        rewriteOf("machines", await newAppAt(owner, "erase", LARGE_APP_ROWS), true),
      ),
      rows: http("DELETE", ROWS, await newAppAt(worker, "rows", LARGE_APP_ROWS)),
      sql: http("POST", API.transact.path, [deletion("sql")]),
      corrosion: http("POST", "/v1/transactions", [deletion("corrosion")], worker.address("corrosion.address")),
      drain: http("POST", API.drainHost.path, {}),
    };
    const tokenIds = new Map<string, string>();
    for (const [name, act] of Object.entries(acts)) {
      const [token, before] = [await worker.newToken(`by-${name}`, "write"), await rowsOf(name)];
      const { outcome, text } = await act({ authorization: `Bearer ${token}` });
      expect.soft(outcome, `${name}: ${text}`).toBe("done");
      if (name !== "drain") expect.soft(await rowsOf(name), `${name}: ${text}`).not.toEqual(before);
      tokenIds.set(name, idOf(token));
    }
    await worker.client.call(API.resumeHost);
    const unrecorded = async (): Promise<string[]> => {
      const { events } = await worker.client.call(API.listEvents);
      return [...tokenIds].flatMap(([name, id]) => (events.some(({ by }) => by.includes(id)) ? [] : [name]));
    };
    await expect.poll(unrecorded).toEqual([]);
  });

  test("a worker attracts the traffic of an app that runs only in another region", async () => {
    const [worker, abroad] = [site.agent("iad-1"), site.agent("fra-1")];
    const row = { app: "bank", state: "started" };
    await abroad.client.request(ROWS, {
      method: "PUT",
      body: { ...row, id: "true", worker: abroad.name, address: "192.0.2.7:80" },
    });
    const input = JSON.stringify({ ...row, id: "false", worker: worker.name, address: "192.0.2.8:80" });
    await worker.host.run(`curl -fsS --unix-socket ${worker.socket("api")} -X PUT --json @- localhost${ROWS}`, {
      input,
    });
    await expect
      .poll(async () => JSON.stringify(await abroad.client.request("/v1/apps/bank/endpoints")), PATIENT)
      .toContain("192.0.2.8");
  });

  test("a worker that is removed, and then revoked", async () => {
    await expectWarm(copyOfKeysAt("iad-2"));
    await site.agent("iad-2").host.run("systemctl stop patina-regional@iad");
    const [node, place] = [nodeOf(keysAt("iad-2")), ["--region", "iad", "--addr", site.agent("iad-1").api]];
    await site.patina("workers", "remove", "iad-2", ...place);
    await expectRow("The keys of a worker removed without `--revoke`", copyOfKeysAt("iad-2"));
    await site.patina("workers", "remove", node, "--revoke", ...place);
    await untilRevokedAt([site.agent("iad-1"), site.agent("router-1")], node);
    await expectRow("A revoked worker's keys", copyOfKeysAt("iad-2"));
  });

  describe("with the holder as a router's server", () => {
    beforeAll(async () => site.hosts.takeAddressOf("router-2"));

    test("the command sends it the routers' token, but not a region's", async () => {
      const [server, worker] = [await serveAsRouter(), site.agent("iad-1")];
      const ca = join(site.dir, "all.crt");
      writeFileSync(
        ca,
        ["iad", "global"].map((it) => readFileSync(join(site.identity, `${it}.ca.crt`), "utf8")).join(""),
      );
      const [ofRegion, ofRouters] = [
        await worker.newToken("sent", "read"),
        await site.agent("router-1").newToken("sent", "read"),
      ];
      const sentWith = async (env: Record<string, string>): Promise<string[]> => {
        await runPatina(["status", "--addr", worker.api], {
          PATINA_CA: ca,
          HOME: site.dir,
          PATINA_TOKEN: ofRegion,
          ...env,
        });
        return server.requests.map(({ authorization }) => authorization).filter((it) => it.startsWith("Bearer"));
      };
      // The first run also makes the command remember this router.
      expect.soft(await sentWith({ PATINA_TOKEN_GLOBAL: ofRouters })).toContain(`Bearer ${ofRouters}`);
      expect(await sentWith({})).not.toContain(`Bearer ${ofRegion}`);
    });

    test.each(["a signer's", "a foreign", "an expired"] as const)(
      "a worker sends nothing to %s certificate for that address",
      async (kind) => {
        const [signers] = authoritiesOf(keysAt("iad-1"));
        const ca = {
          "a signer's": signers,
          "a foreign": await foreignCa("global"),
          "an expired": await caOf("global"),
        }[kind];
        const role = kind === "a signer's" ? "regional" : "global";
        const member = { role, node: newNodeId(), hosts: [site.agent("router-2").host.ip] } as const;
        const pair = await issueCertificate(
          must(ca, "a CA"),
          member,
          kind === "an expired" ? validFor(-SHORT_LIFE_MS) : validFor(),
          newNodeId(),
        );
        expect(await workerRequestsTo(await serveAsRouter(pair))).toEqual([]);
      },
    );

    test("a worker calls the router until it is revoked", async () => {
      const server = await serveAsRouter();
      // Heartbeats and publications share their choice of router, so either may be the one to fail over.
      const sent = (await workerRequestsTo(server)).join("\n");
      expect.soft(sent, sent).toMatch(/^\/v1\/(placements|regions\/iad)$/m);
      await expectWarm(copyOfKeysAt("router-2"));
      await site.patina("workers", "remove", "router-2", "--global", "--revoke", "--force");
      await untilRevokedAt(site.targets, nodeOf(keysAt("router-2")));
      await expectRow("A revoked router's keys", copyOfKeysAt("router-2"));
      expect(await workerRequestsTo(server)).toEqual([]);
    });
  });

  test("a revoked worker exports and rolls back its own region through the store, but no other", async () => {
    const { id, secret } = must(storeLoginsOf(keysAt("iad-2"))[0], "the worker's access key");
    const [keyFile, fleet] = [join(site.dir, "copied-key.json"), join(site.dir, "no-agents.json")];
    writeFileSync(keyFile, textOfKeyRing(must(storeKeysOf(keysAt("iad-2"))[0], "the store's key")), { mode: 0o600 });
    const env = {
      AWS_ACCESS_KEY_ID: id,
      AWS_SECRET_ACCESS_KEY: secret,
      PATINA_CHECKPOINT_KEY_FILE: keyFile,
      HOME: site.dir,
    };
    for (const region of ["fra", "iad"] as const) {
      const [store, nobody] = [site.storeOf(region), [{ name: "nobody", api: `http://${SystemdHosts.TEST_IP}:8080` }]];
      writeFileSync(fleet, JSON.stringify({ regions: { [region]: nobody }, global: [], checkpoints: store }));
      for (const command of [
        ["checkpoint", "export", store, join(site.dir, `${region}.db`)],
        ["region", "restore", "--from", "latest", "--fleet", fleet],
      ]) {
        const { status, stderr } = await runPatina([...command, "--region", region], env);
        const outcome = status === 0 ? "done" : stderr;
        expect
          .soft(outcome, `${command[1]} of ${region}`)
          .toMatch(region === "iad" ? /^done$/ : /object-store-access-denied/);
      }
    }
    const restoresAt = async ({ client }: Target): Promise<number> =>
      (await client.call(API.listEvents, { query: { action: "restore" } })).events.length;
    await expect.poll(async () => restoresAt(site.agent("iad-1")), PATIENT).toBe(1);
    expect(await restoresAt(site.agent("fra-1"))).toBe(0);
  });

  test("every row, route and listener was tried, and each main way has worked for somebody", () => {
    console.log(`${trials.requests} requests`);
    expect.soft(triedRows).toEqual(new Set(readTable().keys()));
    const served = new Set(site.targets.flatMap(({ routes }) => routes.map(({ name }) => name)));
    expect.soft(Object.keys(API).filter((name) => !served.has(name))).toEqual([]);
    const listeners = manualText("reference/configuration").match(/(?<=^\| `)[\w.]+(address|socket)(?=`)/gm);
    expect.soft(new Set(Object.keys(LISTENERS))).toEqual(new Set(listeners));
    expect(trials.deadWays()).toEqual([]);
  });
});
