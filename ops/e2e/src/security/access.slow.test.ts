/** Who may call real agents, route by route, and how a fleet gets from open agents to enforced access. */
import { readFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { PatinaClient } from "@patina/api";
import { must } from "@patina/base";
import { createAuthorityDir, openAuthorityDir } from "@patina/provisioning";
import { issueClientCertificate, type KeyPair, signIdentity } from "@patina/security";
import { newNodeId, systemNow } from "@patina/system";
import { type Fleet, outputOf, until, withoutTls } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { callOf, type Route, routesOf } from "../testing/callers.ts";
import { startQuietFleet } from "../testing/fleets.ts";

const HOUR_MS = 3_600_000;
let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2, fra: 1 });
});

afterAll(async () => fleet.stop());

const api = (name: string): string => withoutTls(fleet.host(name).api);

async function patina(...args: readonly string[]): Promise<string> {
  return (await outputOf(fleet.patina(...args))).trim();
}

async function tokenOf(cluster: string, right: string, expires = "1h"): Promise<string> {
  const where = cluster === "global" ? ["--global"] : ["--region", cluster];
  return patina("token", "create", ...where, "--right", right, "--expires", expires);
}

const LESS: Readonly<Record<string, string>> = { read: "discover", write: "read", operate: "write", member: "operate" };

async function certificates(cluster: string): Promise<Readonly<Record<string, KeyPair>>> {
  const { authority } = await openAuthorityDir(fleet.authority(cluster));
  const stranger = await createAuthorityDir(join(fleet.dir, `stranger-${cluster}`), {
    cluster,
    days: 1,
    replace: false,
  });
  const { wallMs } = systemNow();
  const issue = async (right: string, by = authority, untilMs = wallMs + HOUR_MS): Promise<KeyPair> =>
    issueClientCertificate(by, { name: "test", right }, { fromMs: wallMs - 2 * HOUR_MS, untilMs }, newNodeId());
  return {
    discover: await issue("discover"),
    read: await issue("read"),
    write: await issue("write"),
    operate: await issue("operate"),
    wrong: await issue("operate", stranger.authority),
    expired: await issue("operate", authority, wallMs - HOUR_MS),
  };
}

describe.each([
  ["iad", "iad-1"],
  ["global", "global-1"],
])("every route of an agent of %s", (cluster, agent) => {
  test("refuses missing, wrong, expired, revoked and insufficient tokens, and accepts valid ones", async () => {
    const tokens: Record<string, string> = { wrong: `patina_${"0".repeat(16)}_${"a".repeat(43)}` };
    for (const right of ["discover", "read", "write", "operate", "revoked"]) {
      tokens[right] = await tokenOf(cluster, right === "revoked" ? "operate" : right);
    }
    const where = cluster === "global" ? ["--global"] : ["--region", cluster];
    await patina("revoke", "token", ...where, must(tokens["revoked"]?.slice(7, 23), "an id"));
    const client = new PatinaClient(api(agent), { sign: async () => `Bearer ${tokens["operate"]}` });
    const body = { right: "write", expires_in_seconds: 1 };
    tokens["expired"] = (await client.request<{ token: string }>("/v1/tokens", { method: "POST", body })).token;
    const status = async ({ method, path }: Route, token: string | undefined): Promise<string> => {
      const authorization = token === undefined ? {} : { authorization: `Bearer ${tokens[token]}` };
      const answer = await callOf({ method, url: api(agent) + path, ...authorization });
      return answer.challenge === undefined ? "accepted" : `${answer.status}`;
    };
    const read = { method: "GET", path: "/v1/members", right: "read" };
    await until("the token has expired", async () => (await status(read, "expired")) === "401");

    expect((await callOf({ method: "HEAD", url: `${api(agent)}/v1/members` })).status).toBe(401);
    const routes = await routesOf(api(agent));
    expect(routes.length).toBeGreaterThan(40);
    for (const route of routes) {
      const { right } = route;
      const bad = right === "public" ? "accepted" : "401";
      const seen: Record<string, string> = {};
      for (const token of [undefined, "wrong", "expired", "revoked"]) seen[String(token)] = await status(route, token);
      expect([route, seen]).toEqual([route, { undefined: bad, wrong: bad, expired: bad, revoked: bad }]);
      const less = LESS[right];
      const isSigned = /^POST \/v1\/(placements|regions\/none)$/.test(`${route.method} ${route.path}`);
      if (less !== undefined) expect([route, await status(route, less)]).toEqual([route, isSigned ? "401" : "403"]);
      if (right !== "member") {
        expect([route, await status(route, right === "public" ? "read" : right)]).toEqual([route, "accepted"]);
      }
    }
  });

  test("does the same with certificates", async () => {
    const pairs = await certificates(cluster);
    const url = fleet.host(agent).api;
    const ca = readFileSync(join(fleet.authority(cluster), "ca.crt"), "utf8");
    const status = async ({ method, path }: Route, pair: string): Promise<string> => {
      const { certificate: cert, key } = must(pairs[pair], pair);
      const answer = await callOf({ method, url: url + path, ca, cert, key });
      return answer.challenge === undefined ? "accepted" : `${answer.status}`;
    };
    for (const route of await routesOf(api(agent))) {
      const { right } = route;
      if (right === "public" || right === "member") continue;
      const less = LESS[right];
      expect([route, await status(route, "wrong")]).toEqual([route, "401"]);
      expect([route, await status(route, "expired")]).toEqual([route, "401"]);
      expect([route, await status(route, right)]).toEqual([route, "accepted"]);
      if (less !== undefined) expect([route, await status(route, less)]).toEqual([route, "403"]);
    }
  });
});

test("members need no token: a member's credential opens its routes, and only at the agent for which it is made", async () => {
  const { tlsDir: dir } = fleet.host("iad-2");
  const [certificate, key] = ["member.crt", "member.key"].map((file) => readFileSync(join(dir, file), "utf8"));
  const pair = { certificate: certificate ?? "", key: key ?? "" };
  const url = `${api("iad-1")}/v1/tables/machines/buckets/1`;
  const statusFor = async (host: string, port?: number): Promise<number> => {
    const authorization = await signIdentity(pair, host, systemNow().wallMs, port);
    return (await callOf({ method: "GET", url, authorization })).status;
  };
  expect([await statusFor(fleet.host("iad-1").address), await statusFor("other.example")]).toEqual([200, 401]);
  // A router on the same host listens at another port.
  const { hostname, port } = new URL(fleet.host("iad-1").api);
  expect([await statusFor(hostname, Number(port)), await statusFor(hostname, Number(port) + 1)]).toEqual([200, 401]);
});

test("placements, watches and queries cross the regions, though no agent accepts anonymous callers", async () => {
  const [write, read] = [await tokenOf("fra", "write"), await tokenOf("global", "read")];
  const inFra = new PatinaClient(api("fra-1"), { sign: async () => `Bearer ${write}` });
  await inFra.transact([
    ["INSERT INTO machines (id, app, worker, state) VALUES ('a-1', 'abroad', 'fra-1', 'started')"],
  ]);
  const router = new PatinaClient(api("global-1"), { sign: async () => `Bearer ${read}` });
  const path = "/v1/apps/abroad/placement";
  await until("the router finds the app in its region", async () => {
    const found = await router.request<{ regions?: { source: string }[] }>(path, { accept: [404, 503] });
    return found.regions?.[0]?.source === "region";
  });
  for await (const event of router.events("/v1/apps/abroad/watch")) {
    expect(JSON.stringify(event)).toContain("a-1");
    break;
  }
  const rows: unknown[] = [];
  const query = { method: "POST", body: "SELECT id FROM machines WHERE app = 'abroad'" } as const;
  for await (const event of router.events("/v1/queries?scope=all", query)) if ("row" in event) rows.push(event["row"]);
  expect(rows).toEqual([[1, ["fra", "a-1"]]]);
  expect(await patina("verify", "--all")).toContain("exactly what the regions have");
});

test("programs of the same machine use a socket with a right of its own, also after the agent was killed", async () => {
  const host = fleet.host("iad-2");
  const statusOf = async (method: string, route: string): Promise<number> =>
    new Promise((resolve) => {
      const sent = request({ socketPath: host.socket, path: route, method }, (answer) => {
        resolve(answer.statusCode ?? 0);
        answer.destroy();
      });
      sent.on("error", () => resolve(0)).end();
    });
  await host.restart({ "api.local.right": "read" });
  await until("the socket answers", async () => (await statusOf("GET", "/v1/apps")) === 200);
  expect(await statusOf("POST", "/v1/scrubs")).toBe(401);
  await host.crash();
  await until("it is gone", async () => (await statusOf("GET", "/livez")) === 0);
  await until("the next process uses the same socket", async () => (await statusOf("GET", "/v1/apps")) === 200);
  await host.ready();
});

test("agents go from open to enforced access one by one while requests are answered, and back", async () => {
  const token = await tokenOf("iad", "write");
  const [headers, names] = [{ authorization: `Bearer ${token}` }, ["iad-1", "iad-2"]];
  const failures: string[] = [];
  let [answered, isOver] = [0, false];
  const ask = async (): Promise<void> => {
    const tried: string[] = [];
    for (const name of [...names, ...names, ...names]) {
      const answer = await fetch(`${api(name)}/v1/apps`, { headers }).catch(() => undefined);
      if (answer?.status === 200) {
        answered++;
        return;
      }
      tried.push(`${name}: ${answer?.status}`);
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    failures.push(tried.join());
  };
  const asking = (async () => {
    const under: Promise<void>[] = [];
    while (!isOver) {
      under.push(ask());
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
    await Promise.all(under);
  })();
  const anonymous = async (name: string): Promise<number> => (await fetch(`${api(name)}/v1/apps`)).status;
  try {
    for (const [access, status] of [
      ["open", 200],
      ["report", 200],
      ["enforce", 401],
      ["open", 200],
    ] as const) {
      for (const name of names) {
        await fleet.host(name).restart({ "api.access": access });
        expect([access, await anonymous(name)]).toEqual([access, status]);
      }
      if (access === "report") expect(await patina("callers", "--region", "iad")).toContain("GET /v1/apps");
    }
  } finally {
    isOver = true;
    await asking;
  }
  expect(failures).toEqual([]);
  expect(answered).toBeGreaterThan(100);
});
