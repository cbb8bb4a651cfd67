/** A router on real processes: accepted and refused publications, invalid rows, and answers while others are down. */
import { PatinaClient } from "@patina/api";
import { memberPathsIn } from "@patina/provisioning";
import { readSecurity, type SignedRequest, signRequest } from "@patina/security";
import { systemNow } from "@patina/system";
import { type Fleet, type Host, expectWithin, until, withoutTls } from "@patina/testkit";
import { Validator } from "@seriousme/openapi-schema-validator";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { listedPatina, startQuietFleet, untilConsistent } from "../testing/fleets.ts";
import { type Rogue, startRogue } from "../testing/rogue.ts";

let fleet: Fleet;
let rogue: Rogue;
let patina: Fleet["patina"];

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 2, iad: 3, fra: 3 });
  patina = listedPatina(fleet);
  rogue = await startRogue(fleet);
});

afterAll(async () => {
  await rogue.stop();
  await fleet.stop();
});

const placed = (cluster: string, i: number): Host => fleet.host(`${cluster}-${i + 1}`);
const client = (cluster: string, i: number): PatinaClient => placed(cluster, i).client;
const router = (): PatinaClient => client("global", 0);
const insert = (id: string, app: string) => [
  "INSERT INTO machines (id, app, state) VALUES (?, ?, 'started')",
  [id, app],
];

interface Placement {
  readonly result: string;
  readonly complete: boolean;
  readonly hasWaited?: boolean;
  readonly regions: readonly {
    readonly region: string;
    readonly grade: string;
    readonly source: string;
    readonly ageMs: number;
    readonly instances: readonly { readonly id: string }[];
  }[];
  readonly missing: readonly { readonly region: string; readonly reason: string }[];
}

async function resolve(app: string, query = "", of = router()): Promise<Placement> {
  return of.request<Placement>(`/v1/apps/${app}/placement${query}`, { accept: [404, 503] });
}

async function indexed(app: string, region: string): Promise<void> {
  await until(`${app} is indexed in ${region}`, async () => {
    const { regions } = await resolve(app);
    return regions.some((each) => each.region === region && each.source === "region");
  });
}

async function metric(line: string, of = placed("global", 0)): Promise<number> {
  const text = await of.client.text("/metrics");
  const found = text.split("\n").find((it) => it.startsWith(`${line} `));
  return found === undefined ? 0 : Number(found.slice(line.length + 1));
}

interface BadRow {
  readonly app: string | null;
  readonly region: string;
  readonly reason: string;
  readonly serves_last_good: boolean;
}

async function badRows(of = router()): Promise<readonly BadRow[]> {
  return (await of.request<{ rows: BadRow[] }>("/v1/map/quarantine")).rows;
}

describe("a request to a router", () => {
  test("returns the caller's own write if it waits for that write, however old the index is", async () => {
    for (let i = 0; i < 20; i++) {
      const { actor_id: origin, version } = await client("fra", i % 3).transact([insert(`own-${i}`, `own-${i}`)]);
      const placement = await resolve(`own-${i}`, `?wait=${origin}:${version}`, client("global", i % 2));
      expect(placement).toMatchObject({ result: "found", hasWaited: true });
      expect(placement.regions.map(({ region }) => region)).toEqual(["fra"]);
    }
  });

  test("that waits for a write that never happened is answered with `unknown`", async () => {
    const { actor_id: origin } = await client("fra", 0).transact([insert("w1", "waiting")]);
    const placement = await resolve("nobody", `?wait=${origin}:999999999`);
    expect(placement).toMatchObject({ result: "unknown", hasWaited: false });
    await expect(resolve("nobody", "?wait=soon")).rejects.toMatchObject({ code: "bad-request" });
  });

  test("gets a cached answer only if it allows an age", async () => {
    await client("iad", 0).transact([insert("k1", "kept")]);
    await indexed("kept", "iad");
    await resolve("kept");
    const kept = await resolve("kept", "?max_age=30");
    expect(kept.regions[0]).toMatchObject({ source: "kept", grade: "fresh" });
    expect(kept.regions[0]?.ageMs).toBeLessThan(30_000);
    for (const query of ["", "?max_age=30&require=live", "?max_age=0"]) {
      expect((await resolve("kept", query)).regions[0]).toMatchObject({ source: "region", grade: "live", ageMs: 0 });
    }
  });

  test("with an invalid place or requirement is refused", async () => {
    await expect(resolve("kept", "?near=91,0")).rejects.toMatchObject({ code: "bad-request" });
    await expect(resolve("kept", "?require=best")).rejects.toMatchObject({ code: "bad-request" });
  });

  test("does not wait for a hanging agent, since another agent of the region is asked as well", async () => {
    const stopped = placed("iad", 0);
    stopped.freeze();
    try {
      for (let i = 0; i < 5; i++) {
        const began = systemNow().monotonicMs;
        const placement = await resolve("kept", "?regions=iad");
        expect(placement.regions[0]).toMatchObject({ region: "iad", grade: "live" });
        expect(systemNow().monotonicMs - began).toBeLessThan(900);
      }
    } finally {
      stopped.thaw();
    }
  });
});

describe("a region's border", () => {
  const publication = (region: string, stampMs: number, generation = 1) => ({
    region,
    generation,
    rows: [{ app: "forged", class: "serving", high_water: String(BigInt(Math.floor(stampMs)) << 16n) }],
  });

  async function publish(as: Host | undefined, body: unknown, to = "placements", agoMs = 0): Promise<unknown> {
    const security = as && (await readSecurity(memberPathsIn(as.tlsDir), as.cluster, as.role));
    const signedMs = systemNow().wallMs - agoMs;
    const sign = security && ((request: SignedRequest) => signRequest(security.credentials, request, signedMs));
    return new PatinaClient(withoutTls(placed("global", 0).api), { sign }).request(`/v1/${to}`, {
      method: "POST",
      body,
    });
  }

  test("publishes the rows of its own region only, and only with a credential", async () => {
    const { wallMs } = systemNow();
    const refusals = [
      [undefined, publication("iad", wallMs), "credential-refused"],
      [placed("global", 0), publication("iad", wallMs), "credential-refused"],
      [placed("fra", 0), publication("iad", wallMs), "region-foreign"],
    ] as const;
    for (const [as, body, code] of refusals) {
      const line = `patina_publications_refused_total{reason="${code}"}`;
      const before = await metric(line);
      await expect(publish(as, body)).rejects.toMatchObject({ code });
      expect(await metric(line)).toBe(before + 1);
    }
    expect((await resolve("forged")).regions).toEqual([]);
    const old = publication("iad", wallMs - 60_000);
    await expect(publish(placed("iad", 0), old)).resolves.toMatchObject({ written: 1 });
  });

  test("cannot publish a future stamp, an unknown generation, or a heartbeat older than its last", async () => {
    const { wallMs } = systemNow();
    const as = placed("iad", 0);
    await expect(publish(as, publication("iad", wallMs + 120_000))).rejects.toMatchObject({ code: "clock-ahead" });
    const ahead = publish(as, publication("iad", wallMs, 1_000_000));
    await expect(ahead).rejects.toMatchObject({ code: "generation-ahead" });
    const beat = { generation: 1, high_water: "0", apis: [], agents: 1, apps: 0, location: null };
    await expect(publish(as, beat, "regions/iad", 30_000)).rejects.toMatchObject({ code: "request-late" });
  });

  test("is the only writer of derived tables: SQL cannot change them", async () => {
    for (const sql of ["DELETE FROM placements", "UPDATE \"Regions\" SET apis = '[]'"]) {
      await expect(router().transact([sql])).rejects.toMatchObject({ code: "sql-not-allowed" });
    }
  });

  test("learns of a row that its region denies, and withdraws it long before the next audit", async () => {
    const heldMs = BigInt(Math.floor(systemNow().wallMs) - 60_000) << 16n;
    await rogue.write({
      table: "placements",
      values: { app: "ghost", region: "fra", class: "serving" },
      stamp: { epoch: 1, hlc: heldMs },
    });
    const inIndex = async () => (await router().request<{ rows: { app: string }[] }>("/v1/placements?region=fra")).rows;
    await until("the ghost is in the index", async () => (await inIndex()).some(({ app }) => app === "ghost"));
    expect((await resolve("ghost")).result).toBe("absent");
    expectWithin(
      10_000,
      await until("the row is withdrawn", async () => !(await inIndex()).some(({ app }) => app === "ghost")),
    );
    expect(await metric("patina_corrections_total")).toBeGreaterThan(0);
  });
});

test.each(["iad", "global"])("an agent of %s describes its routes in a valid OpenAPI document", async (cluster) => {
  const document = await client(cluster, 0).request<{ paths: Record<string, Record<string, unknown>> }>(
    "/v1/openapi.json",
  );
  expect(await new Validator().validate(document)).toMatchObject({ valid: true });
  expect(document.paths["/v1/apps/{app}/placement"]?.["get"]).toBeDefined();
  expect(document.paths["/v1/transactions"]?.["post"]).toBeDefined();
});

describe("an invalid row", () => {
  /** Writes the row again and again, as a faulty release would, since the region keeps repairing it. */
  async function whilePoisoned(work: () => Promise<void>): Promise<void> {
    const again = new AbortController();
    const writing = (async () => {
      while (!again.signal.aborted) {
        await rogue.write({
          table: "regions",
          values: { region: "iad", generation: 1n, heartbeat_ms: 0n, apis: '["javascript:alert(1)"]' },
          stamp: { epoch: 1, hlc: BigInt(Math.floor(systemNow().wallMs)) << 16n },
        });
      }
    })();
    try {
      await work();
    } finally {
      again.abort();
      await writing;
    }
  }

  test("is quarantined within a second and reported to its region, and the last good row stays in use", async () => {
    await client("iad", 0).transact([insert("p1", "poisoned")]);
    await indexed("poisoned", "iad");
    await whilePoisoned(async () => {
      for (const i of [0, 1]) {
        const listed = (): Promise<readonly BadRow[]> => badRows(client("global", i));
        expectWithin(
          1000,
          await until("the row is listed", async () => (await listed()).some(({ serves_last_good: good }) => good)),
        );
        expect((await resolve("poisoned", "", client("global", i))).regions[0]).toMatchObject({ grade: "live" });
      }
      await until("the command lists it", async () => {
        return (await patina("quarantine", "list", "--global")).stdout.includes("http address");
      });
      await until("the region is told", async () => {
        const counts = [0, 1, 2].map((i) => client("iad", i).request<{ doubts: number }>("/v1/border"));
        return (await Promise.all(counts)).some(({ doubts }) => doubts > 0);
      });
    });
    await until("the region has repaired it", async () => (await badRows()).length === 0);
  });

  test("is listed by `patina quarantine list`, and does not affect other regions", async () => {
    await client("fra", 0).transact([insert("q1", "sound")]);
    await indexed("sound", "fra");
    const doubtsOf = async (i: number) => (await client("fra", i).request<{ doubts: number }>("/v1/border")).doubts;
    const doubts = await Promise.all([0, 1, 2].map(doubtsOf));
    await whilePoisoned(async () => {
      let listed: readonly BadRow[] = []; // Read once, since the region keeps repairing the row.
      await until("the rows are quarantined", async () => {
        const { stdout } = await patina("quarantine", "list", "--global", "-o", "json");
        return (listed = (JSON.parse(stdout) as { rows?: BadRow[] }[]).flatMap(({ rows = [] }) => rows)).length === 2;
      });
      expect(listed.map(({ region }) => region)).toEqual(["iad", "iad"]);
      for (const i of [0, 1]) {
        const placement = await resolve("sound", "", client("global", i));
        expect(placement).toMatchObject({
          result: "found",
          complete: true,
          regions: [{ region: "fra", grade: "live" }],
        });
      }
      for (const i of [0, 1, 2]) {
        expect(await client("fra", i).request("/v1/quarantine")).toMatchObject({ changes: [] });
      }
      expect(await Promise.all([0, 1, 2].map(doubtsOf))).toEqual(doubts);
    });
    await until("the region has repaired it", async () => (await badRows()).length === 0);
  });

  test("stays quarantined after a restart, with the last good row still in use", async () => {
    const { name } = placed("global", 0);
    await whilePoisoned(async () => {
      await until("the row is listed", async () => (await badRows()).length === 1);
      await fleet.host(name).stop();
      fleet.host(name).launch();
      await until("the router answers", async () => {
        const placement = await resolve("poisoned").catch(() => undefined);
        return placement !== undefined && placement.regions.length > 0;
      });
      expect((await resolve("poisoned")).regions[0]).toMatchObject({ region: "iad", grade: "live" });
      await until("the row is quarantined again", async () => (await badRows()).length === 1);
    });
    await fleet.startAgents();
  });

  test("can be stopped at once by switching off its origin: the map keeps its present rows", async () => {
    await client("fra", 0).transact([insert("s1", "switched")]);
    await indexed("switched", "fra");
    const row = {
      table: "placements",
      values: { app: "switched", region: "fra", class: "standby" },
      stamp: { epoch: 1, hlc: BigInt(Math.floor(systemNow().wallMs)) << 16n },
    };
    const mapped = async () => {
      const { router: says } = await router().request<{ router: { map: { class: string }[] } }>("/v1/explain/switched");
      return says.map.map(({ class: cls }) => cls);
    };
    const off = await patina("switch", "off", "origin", rogue.origin, "-o", "json");
    expect(JSON.parse(off.stdout)).toMatchObject([{ origins: [rogue.origin] }, { origins: [rogue.origin] }]);
    await rogue.write(row);
    const index = async () =>
      (await router().request<{ rows: { app: string; class: string }[] }>("/v1/placements?region=fra")).rows;
    await until("the index has the row", async () => {
      return (await index()).some(({ app, class: cls }) => app === "switched" && cls === "standby");
    });
    expect(await mapped()).toEqual(["serving"]);
    expect((await patina("switch", "on", "origin", rogue.origin)).status).toBe(0);
    await until(
      "the map follows the index again",
      async () => (await mapped())[0] === (await index()).find(({ app }) => app === "switched")?.class,
    );
    await client("fra", 0).transact(["DELETE FROM machines WHERE app = 'switched'"]);
    await expect(
      router().request("/v1/switches", { method: "PUT", body: { features: ["gossip"] } }),
    ).rejects.toMatchObject({
      code: "bad-request",
    });
  });
});

describe("a router", () => {
  test("shows the knowledge of every tier about an app on one screen", async () => {
    await client("iad", 1).transact([insert("e1", "explained"), insert("e2", "explained")]);
    await indexed("explained", "iad");
    const { status, stdout } = await patina("apps", "explain", "explained", "--verbose");
    expect(status).toBe(0);
    for (const said of ["explained has", "iad", "fra", "not here", "serving", "fresh", "closed", "the same"]) {
      expect(stdout).toContain(said);
    }
    const json = await patina("apps", "explain", "explained", "-o", "json");
    const { regions } = JSON.parse(json.stdout) as { regions: { region: string; says: { machines: number } }[] };
    expect(regions.map(({ region, says }) => `${region} ${says.machines}`)).toEqual(["fra 0", "iad 2"]);
  });

  test("answers an agent's questions about other regions", async () => {
    const iad = client("iad", 2);
    expect(await resolve("explained", "", iad)).toMatchObject({ result: "found", regions: [{ region: "iad" }] });
    await client("fra", 0).transact([insert("f1", "in-fra")]);
    await indexed("in-fra", "fra");
    expect(await resolve("in-fra", "", iad)).toMatchObject({
      result: "found",
      regions: [{ region: "fra", grade: "live" }],
    });
    const { actor_id: origin, version } = await client("iad", 0).transact([insert("o1", "own-here")]);
    const own = await resolve("own-here", `?wait=${origin}:${version}`, iad);
    expect(own).toMatchObject({ result: "found", hasWaited: true, regions: [{ region: "iad" }] });
    // `/placement` only begins to follow an app. `/endpoints` is answered from the view, so it shows that the app has arrived there.
    await until("the worker follows in-fra", async () => {
      const { result } = await iad.request<Placement>("/v1/apps/in-fra/endpoints", { accept: [404, 503] });
      return result === "found";
    });
    await fleet.killAgents("global");
    expect(await resolve("explained", "", iad)).toMatchObject({ result: "found", regions: [{ grade: "live" }] });
    expect(await resolve("explained", "?everywhere=true", iad)).toMatchObject({ result: "found", missing: [{}] });
    expect(await resolve("in-fra", "", iad)).toMatchObject({
      complete: false,
      regions: [{ region: "fra", source: "kept" }],
    });
    expect(await resolve("in-fra", "?require=live", iad)).toMatchObject({ result: "unknown", regions: [] });
    expect(await resolve("sound", "", iad)).toMatchObject({ result: "unknown", complete: false, regions: [] });
    await fleet.startAgents();
  });

  test("answers from its disk if all others are down, with the age of the data, and does not report itself ready", async () => {
    await untilConsistent(fleet);
    await rogue.stop();
    await fleet.killAgents();
    placed("global", 1).launch();
    const alone = client("global", 1);
    await until("the router answers", async () =>
      alone.request("/livez").then(
        () => true,
        () => false,
      ),
    );
    const { ready } = await alone.request<{ ready: boolean }>("/readyz", { accept: [503] });
    const placement = await resolve("explained", "", alone);
    expect(placement).toMatchObject({ result: "found", complete: false });
    const [iad] = placement.regions;
    expect(iad).toMatchObject({ region: "iad", source: "index", instances: [] });
    expect(iad?.ageMs).toBeGreaterThan(0);
    expect((await resolve("never-was", "", alone)).result).toBe("unknown");
    expect(ready).toBe(false);
    const explained = await patina("apps", "explain", "explained");
    expect(explained.status).toBe(0);
    expect(explained.stdout).toContain("does not answer");
    await fleet.startAgents();
    await indexed("explained", "iad");
  });
});
