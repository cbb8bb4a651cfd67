/** A router's answers from several regions: watches, queries and DNS, also while agents and regions fail. */
import { createSocket } from "node:dgram";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { LongNumber, type PatinaClient } from "@patina/api";
import { must } from "@patina/base";
import { needs } from "@patina/base/testing";
import { systemNow } from "@patina/system";
import { type Fleet, runCommand, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { WebSocket } from "ws";
import { startQuietFleet } from "../testing/fleets.ts";

let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 2, iad: 2, fra: 2 });
});

afterAll(async () => fleet.stop());

const agents = (cluster: string) => fleet.hosts(cluster);
const client = (cluster: string, i: number): PatinaClient => must(agents(cluster)[i], "an agent").client;
const insert = (id: string, app: string) => [
  "INSERT INTO machines (id, app, state) VALUES (?, ?, 'started')",
  [id, app],
];

async function withoutRegion(region: string, work: () => Promise<void>): Promise<void> {
  await fleet.killAgents(region);
  try {
    await work();
  } finally {
    await fleet.startAgents();
  }
}

interface Event {
  readonly app?: string;
  readonly token?: string;
  readonly snapshot?: { readonly regions: readonly Placed[] };
  readonly region?: Placed;
  readonly gone?: string;
  readonly reset?: string;
  readonly lagged?: number;
  readonly error?: { readonly code: string };
}

interface Placed {
  readonly region: string;
  readonly source: string;
  readonly instances: readonly { readonly id: string }[];
}

/** Reads a watch and keeps its events. */
class Reader {
  readonly events: Event[] = [];
  readonly #ended = new AbortController();

  constructor(app: string, from?: string, of = client("global", 0)) {
    const path = `/v1/apps/${app}/watch${from === undefined ? "" : `?from=${from}`}`;
    void this.#read(of.events(path, { timeoutMs: 0, signal: this.#ended.signal }));
  }

  async #read(events: AsyncGenerator<Event, void, void>): Promise<void> {
    try {
      for await (const event of events) this.events.push(event);
    } catch (thrown) {
      if (!this.#ended.signal.aborted) throw thrown;
    }
  }

  get token(): string | undefined {
    return this.events.findLast(({ token }) => token !== undefined)?.token;
  }

  /** The machines by region that the events add up to. */
  state(): string[] {
    const regions = new Map<string, Placed>();
    for (const { snapshot, region, gone } of this.events) {
      if (snapshot !== undefined) {
        regions.clear();
        for (const each of snapshot.regions) regions.set(each.region, each);
      }
      if (region !== undefined) regions.set(region.region, region);
      if (gone !== undefined) regions.delete(gone);
    }
    const said = [...regions.values()].map(({ region, source, instances }) => {
      return `${region} ${source} ${instances
        .map(({ id }) => id)
        .sort()
        .join(",")}`;
    });
    return said.sort();
  }

  async shows(...state: string[]): Promise<void> {
    const wanted = JSON.stringify(state);
    await until(`the watch shows ${wanted}, not ${JSON.stringify(this.state())}`, async () => {
      return JSON.stringify(this.state()) === wanted;
    });
  }

  stop(): void {
    this.#ended.abort();
  }
}

describe("a watch of an app", () => {
  test("starts with a snapshot and follows machines and regions as they appear and disappear", async () => {
    await client("iad", 0).transact([insert("a1", "seen")]);
    const reader = new Reader("seen");
    await reader.shows("iad region a1");
    expect(reader.events[0]).toHaveProperty("snapshot");
    await client("iad", 1).transact([insert("a2", "seen")]);
    await reader.shows("iad region a1,a2");
    await client("fra", 1).transact([insert("b1", "seen")]);
    await reader.shows("fra region b1", "iad region a1,a2");
    await client("iad", 0).transact(["DELETE FROM machines WHERE app = 'seen'"]);
    await reader.shows("fra region b1");
    // A snapshot follows too if the new region is not the last, which depends on the router's round trips.
    const told = reader.events.flatMap(
      ({ region, gone }) => region?.region ?? (gone === undefined ? [] : `no ${gone}`),
    );
    expect([...new Set(told)]).toEqual(["iad", "fra", "no iad"]);
    reader.stop();
  });

  test("continues after a token, or starts over with a reset event if the router does not know the token", async () => {
    const first = new Reader("seen");
    await first.shows("fra region b1");
    const { token } = first;
    first.stop();
    await client("fra", 0).transact([insert("b2", "seen")]);
    const second = new Reader("seen", token);
    await second.shows("fra region b1,b2");
    expect(second.events.some(({ snapshot }) => snapshot !== undefined)).toBe(false);
    expect(second.events).toMatchObject([{ region: { region: "fra" } }]);
    second.stop();
    const elsewhere = new Reader("seen", token, client("global", 1));
    await elsewhere.shows("fra region b1,b2");
    expect(elsewhere.events[0]).toHaveProperty("reset");
    elsewhere.stop();
  });

  test("survives the failure of an agent and of the whole region, which keeps its last known machines", async () => {
    await client("fra", 0).transact([insert("d1", "dying")]);
    const reader = new Reader("dying");
    await reader.shows("fra region d1");
    await withoutRegion("fra", async () => {
      await reader.shows("fra kept d1");
    });
    await reader.shows("fra region d1");

    await fleet.host("fra-1").kill();
    await client("fra", 1).transact([insert("d2", "dying")]);
    await reader.shows("fra region d1,d2");
    await fleet.host("fra-1").start();
    reader.stop();
  });

  test("shares one WebSocket with other apps, and can be ended on its own", async () => {
    await client("iad", 0).transact([insert("s1", "socket-1"), insert("s2", "socket-2")]);
    const router = fleet.host("global-1");
    const socket = new WebSocket(`${router.api.replace("http", "ws")}/v1/watch`, {
      ca: readFileSync(join(fleet.authority("global"), "ca.crt")),
      headers: { authorization: `Bearer ${await fleet.token("global", "read")}` },
    });
    const events: Event[] = [];
    socket.on("message", (data: Buffer) => events.push(JSON.parse(data.toString()) as Event));
    await new Promise((resolve) => socket.once("open", resolve));
    const seen = (app: string, id: string): boolean => {
      return events.some((event) => {
        const regions = [...(event.snapshot?.regions ?? []), ...(event.region === undefined ? [] : [event.region])];
        return event.app === app && regions.some(({ instances }) => instances.some((each) => each.id === id));
      });
    };
    for (const app of ["socket-1", "socket-2"]) socket.send(JSON.stringify({ watch: app }));
    await until("both apps are reported", async () => seen("socket-1", "s1") && seen("socket-2", "s2"));
    socket.send(JSON.stringify({ unwatch: "socket-1" }));
    socket.send("noise");
    await until("the noise is refused", async () => events.some(({ error }) => error?.code === "bad-request"));
    await client("iad", 0).transact([insert("s3", "socket-1"), insert("s4", "socket-2")]);
    await until("the other watch continues", async () => seen("socket-2", "s4"));
    expect(seen("socket-1", "s3")).toBe(false);
    socket.close();
    await until("no watcher is left", async () => (await router.client.text("/metrics")).includes("patina_watchers 0"));
  });

  test("is refused while the feature is switched off", async () => {
    await fleet.patina("switch", "off", "feature", "watch");
    await expect(client("global", 0).request("/v1/apps/seen/watch")).rejects.toMatchObject({ code: "switched-off" });
    await fleet.patina("switch", "on", "feature", "watch");
  });
});

interface QueryEvent {
  readonly columns?: readonly string[];
  readonly row?: readonly [number, readonly unknown[]];
  readonly eoq?: {
    readonly answered: readonly string[];
    readonly missing: readonly { region: string; reason: string }[];
  };
  readonly code?: string;
}

async function queryAt(query: string, sql: unknown): Promise<QueryEvent[]> {
  const events: QueryEvent[] = [];
  const stream = client("global", 1).events(`/v1/queries?${query}`, { method: "POST", body: sql });
  for await (const event of stream) events.push(event);
  return events;
}

const rowsOf = (events: readonly QueryEvent[]): string[] =>
  events.flatMap(({ row }) => (row === undefined ? [] : [row[1].join(" ")])).sort();

describe("a query across regions", () => {
  const sql = "SELECT id FROM machines WHERE app = 'asked'";

  test("returns the rows with their region, and names the regions that answered", async () => {
    await client("iad", 0).transact([insert("q1", "asked")]);
    await client("fra", 0).transact([insert("q2", "asked")]);
    await until("both regions answer", async () => rowsOf(await queryAt("scope=all", sql)).length === 2);
    const events = await queryAt("scope=all", sql);
    expect(events[0]).toEqual({ columns: ["region", "id"] });
    expect(rowsOf(events)).toEqual(["fra q2", "iad q1"]);
    expect(events.at(-1)?.eoq).toMatchObject({ answered: ["fra", "iad"], missing: [] });
    expect(rowsOf(await queryAt("scope=region:iad", sql))).toEqual(["iad q1"]);
    // The router refuses this query until its index has the app.
    await expect.poll(async () => rowsOf(await queryAt("scope=app:asked", sql))).toEqual(["fra q2", "iad q1"]);
  });

  test("returns the other regions' rows if a region is down or too slow", async () => {
    for (const host of agents("fra")) host.freeze();
    try {
      const began = systemNow().monotonicMs;
      const late = await queryAt("scope=all&timeout=1", sql);
      expect(systemNow().monotonicMs - began).toBeLessThan(3000);
      expect([rowsOf(late), late.at(-1)?.eoq?.answered]).toEqual([["iad q1"], ["iad"]]);
      expect(late.at(-1)?.eoq?.missing).toMatchObject([{ region: "fra", reason: "no answer within 1000 ms" }]);
    } finally {
      for (const host of agents("fra")) host.thaw();
    }
    await withoutRegion("fra", async () => {
      const dead = await queryAt("scope=all", sql);
      expect([rowsOf(dead), dead.at(-1)?.eoq?.missing.map(({ region }) => region)]).toEqual([["iad q1"], ["fra"]]);
    });
  });

  test("passes on each parameter as it was written, and a refusal with its remedy", async () => {
    const real = [new LongNumber("2.0")];
    expect(rowsOf(await queryAt("scope=region:iad", ["SELECT 5 / ?", real]))).toEqual(["iad 2.5"]);
    const [unclear, rowid] = [["SELECT 5 / (SELECT ?)", real], "SELECT rowid FROM machines"];
    expect((await queryAt("scope=all", unclear)).at(-1)).toMatchObject({ hint: expect.stringContaining("CAST") });
    expect((await queryAt("scope=all", rowid)).at(-1)).toMatchObject({ hint: expect.stringContaining("primary key") });
  });

  test("reports invalid SQL and an unknown scope as errors", async () => {
    expect((await queryAt("scope=all", "SELECT nonsense FROM machines")).at(-1)).toMatchObject({ code: "sql-error" });
    for (const [scope, code] of [
      ["mars", "bad-request"],
      ["region:mars", "region-unknown"],
      ["app:nobody", "app-absent"],
    ]) {
      await expect(queryAt(`scope=${scope}`, sql)).rejects.toMatchObject({ code });
    }
  });
});

describe("the DNS", needs("dig"), () => {
  const domain = "patina.internal";

  /** Omits the authority section, which only says how long an empty answer is valid. */
  async function dig(i: number, ...args: readonly string[]): Promise<{ code: string | undefined; lines: string[] }> {
    const [host, port] = must(agents("global")[i], "an agent").dns.split(":");
    const { stdout } = await runCommand("dig", [
      `@${host}`,
      "-p",
      `${port}`,
      "+tries=1",
      "+time=3",
      "+noauthority",
      ...args,
    ]);
    const records = stdout.split("\n").filter((line) => /^[^;].*\sIN\s/.test(line));
    return { code: /status: (\w+)/.exec(stdout)?.[1], lines: records.map((line) => line.replace(/\s+/g, " ")).sort() };
  }

  const machine = (id: string, app: string, address: string, state = "started") => [
    "INSERT INTO machines (id, app, state, address) VALUES (?, ?, ?, ?)",
    [id, app, state, address],
  ];

  test("returns an app's running machines, for all regions or one, over UDP and TCP", async () => {
    await client("iad", 0).transact([
      machine("n1", "named", "10.0.0.1:8080"),
      machine("n2", "named", "[fdaa::2]:8081"),
      machine("n3", "named", "10.0.0.3:8080", "stopped"),
    ]);
    await client("fra", 0).transact([machine("n4", "named", "10.9.0.4:8080")]);
    await until("fra's machine is in the DNS", async () => (await dig(0, `named.fra.${domain}`)).lines.length === 1);
    await until("iad's machine is in the DNS", async () => (await dig(0, `named.iad.${domain}`)).lines.length === 1);
    await until(
      "the other router knows it as well",
      async () => (await dig(1, `named.fra.${domain}`)).lines.length === 1,
    );
    for (const more of [[], ["+tcp"], ["+noedns"]]) {
      expect(await dig(0, `named.iad.${domain}`, ...more)).toEqual({
        code: "NOERROR",
        lines: [`named.iad.${domain}. 5 IN A 10.0.0.1`],
      });
    }
    expect((await dig(1, `NAMED.fra.${domain}`)).lines).toEqual([`NAMED.fra.${domain}. 5 IN A 10.9.0.4`]);
    expect((await dig(0, `named.iad.${domain}`, "AAAA")).lines).toEqual([`named.iad.${domain}. 5 IN AAAA fdaa::2`]);
    const anywhere = (await dig(0, `named.${domain}`)).lines;
    expect([[`named.${domain}. 5 IN A 10.0.0.1`], [`named.${domain}. 5 IN A 10.9.0.4`]]).toContainEqual(anywhere);
    const service = (await dig(0, `_http._tcp.named.iad.${domain}`, "SRV")).lines;
    expect(service).toContain(`_http._tcp.named.iad.${domain}. 5 IN SRV 0 65280 8080 ip-0a000001.${domain}.`);
    expect(service).toContain(`ip-0a000001.${domain}. 5 IN A 10.0.0.1`);
    expect((await dig(0, `ip-0a000001.${domain}`)).lines).toEqual([`ip-0a000001.${domain}. 5 IN A 10.0.0.1`]);
  });

  test("answers NXDOMAIN for an absent app, SERVFAIL for an unreachable region, and REFUSED for a foreign name", async () => {
    await until("the app is known to be absent", async () => (await dig(0, `nobody.${domain}`)).code === "NXDOMAIN");
    expect((await dig(0, `named.mars.${domain}`)).code).toBe("NXDOMAIN");
    expect((await dig(0, "example.com")).code).toBe("REFUSED");
    expect((await dig(0, domain, "SOA")).lines).toHaveLength(1);
    await client("fra", 0).transact([machine("n5", "unasked", "10.9.0.5:8080")]);
    await until("the app is in the index", async () => {
      const { apps } = await client("global", 0).request<{ apps: { app: string }[] }>("/v1/apps?limit=1000");
      return apps.some(({ app }) => app === "unasked");
    });
    await withoutRegion("fra", async () => {
      expect((await dig(0, `named.fra.${domain}`)).lines).toHaveLength(1);
      await fleet.host("global-1").restart(); // Now it knows no machine of that region.
      expect((await dig(0, `unasked.fra.${domain}`)).code).toBe("SERVFAIL");
      expect((await dig(0, `named.iad.${domain}`)).code).toBe("NOERROR");
    });
  });

  test("truncates an answer that does not fit in a datagram, and gives all of it over TCP", async () => {
    const many = Array.from({ length: 16 }, (_, i) => machine(`m-${i}`, "many", `10.1.0.${i + 1}:80`));
    await client("iad", 0).transact(many);
    const name = `many.iad.${domain}`;
    await until("all machines are in the DNS", async () => (await dig(0, name, "+tcp")).lines.length === 16);
    const cut = await dig(0, name, "SRV", "+noedns", "+ignore");
    expect(cut.lines).toHaveLength(10); // So many fit in 512 bytes.
    expect((await dig(0, name, "SRV", "+noedns")).lines.length).toBeGreaterThanOrEqual(16);
  });

  test("survives malformed messages, also names that cannot be encoded again", async () => {
    const [host, port] = must(agents("global")[0], "an agent").dns.split(":");
    const noise = createSocket("udp4");
    const replies: Buffer[] = [];
    noise.on("message", (reply) => replies.push(reply));
    const head = Buffer.from("abcd01000001000000000000", "hex");
    const dotted = Buffer.concat([
      head,
      Buffer.from("012e0670617469 6e6100".replaceAll(" ", ""), "hex"),
      Buffer.from("00010001", "hex"),
    ]);
    for (const message of [dotted, head, Buffer.alloc(3), Buffer.alloc(600, 0xff), Buffer.alloc(64)]) {
      noise.send(message, Number(port), host);
    }
    await until("a reply arrives", async () => replies.length > 0);
    noise.close();
    expect((await dig(0, `named.iad.${domain}`)).code).toBe("NOERROR");
    await fleet.patina("switch", "off", "feature", "dns");
    expect((await dig(0, `named.iad.${domain}`)).code).toBe("REFUSED");
    await fleet.patina("switch", "on", "feature", "dns");
  });
});
