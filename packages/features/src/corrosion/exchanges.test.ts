/**
 * Replays requests that were recorded against Corrosion itself. Statuses, headers and bodies must be equal to the letter, but for ids,
 * times and versions, and but for the differences that are listed here. The recording is not part of the repository.
 */
import { existsSync, readFileSync } from "node:fs";
import { eventually, type WholeAgent } from "@patina/daemon/testing";
import { skipEvenInCi } from "@patina/base/testing";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startAgent } from "./testing/corrosion-agent.ts";
import { type Answer, type Asked, CorrosionClient } from "./testing/corrosion-client.ts";

interface Recorded {
  readonly what: string;
  readonly request: Asked & { readonly frame?: unknown };
  readonly answer: { status: number; headers: Record<string, string>; body?: string; frames?: unknown[] };
  readonly told?: readonly { readonly after: unknown; readonly lines: string }[];
}

const DIR = new URL("../../../../../shared/data/corrosion/", import.meta.url);
const lines = existsSync(DIR) ? readFileSync(new URL("exchanges.ndjson", DIR), "utf8").trim().split("\n") : [];
const EXCHANGES = lines
  .map((line) => JSON.parse(line) as Recorded)
  .map((it) => [JSON.stringify(it.request.frame) ?? it.what, it] as const);

const HEALTHY = /^{"response":{"gaps":0,"members":1,"p99_lag":[\d.]+,"queue_size":0}}$/;
const OWN_ROW = "every member writes a row about itself, so the second agent has a version too";
const IDLE = "Corrosion fails an agent that has received no change lately";

/** By exchange: why Patina answers otherwise, and how. */
const DIFFERENCES: Readonly<Record<string, readonly [reason: string, status: number | undefined, text: RegExp]>> = {
  "an empty statement": ["a mistake is refused with its cause before a stream begins", 400, /an empty statement/],
  "Uncloud: versions": [
    OWN_ROW,
    200,
    /^{"columns":\["site_id","db_version"\]}\n({"row":\[\d,\[\[(\d+,){15}\d+\],\d+\]\]}\n){2}{"eoq"/,
  ],
  '{"Sync":"Generate"}': [
    OWN_ROW,
    undefined,
    /"heads":{("[\w-]{36}":\d+,?){2}},"last_cleared_ts":null,"need":{},"partial_need":{}}},"Success"/,
  ],
  health: [IDLE, 200, HEALTHY],
  "health with thresholds": [IDLE, 200, HEALTHY],
  "health that fails as it is told to": [IDLE, 500, HEALTHY],
  "from a change that is yet to come": [
    "that client's rows are of another history, and would stay wrong",
    404,
    /only at change/,
  ],
  "no table at all": ["every deterministic SELECT can be live", 200, /{"row":\[1,\[1\]\]}/],
  '{"Subs":"List"}': [
    "the query without a table is listed too",
    undefined,
    /^\[{"Json":\[({"hash":"\w{16}","id":"[\w-]{36}","ms_per_sec_cost":[\d.e-]+,"sql":"SELECT [^"]+"},?){3}\]},"Success"\]$/,
  ],
  '{"Cluster":"Rejoin"}': [
    "members rejoin on their own, under the same identity",
    undefined,
    /on their own.*"Success"\]$/,
  ],
};

const UUID = /[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g;

/** One subscription as one program numbers it. Rows are renumbered as they appear, and changes from the first one. */
class Numbering {
  id = "";
  firstChange: number | undefined;
  readonly #rows = new Map<string, number>();

  even(text: string): string {
    const row = (id: string): number | undefined => this.#rows.get(id) ?? this.#rows.set(id, this.#rows.size).get(id);
    return withoutIds(text)
      .replace(/(?<=^{"row":\[|^{"change":\["\w+",)\d+/gm, (id) => `${row(id)}`)
      .replace(
        /(?<="change_id":)\d+(?=})|(?<=^{"change":.*,)\d+(?=\]}$)/gm,
        (id) => `${Number(id) - (this.firstChange ??= Number(id))}`,
      );
  }
}

function withoutIds(text: string): string {
  return text
    .replace(/^ +/gm, "")
    .replace(/"time":\d[\d.e-]*/g, "TIME")
    .replace(/"ts":(\d{19}|\[(\d+,){8}\d+\])/g, "TIME")
    .replace(/"rtts":\[[\d,]+\]|"ring":\d/g, "TIME")
    .replace(/"(version|incarnation)":\d+/g, "VERSION")
    .replace(/"actor_id":"[\da-f]{32}"/g, "ACTOR")
    .replace(/\[(\d+,){15}\d+\],\d+/g, "ACTOR,VERSION")
    .replace(/127\.0\.0\.1:\d+/g, "ADDRESS")
    .replace(UUID, "UUID")
    .replace(/"UUID":\d+/g, "UUID:VERSION");
}

function headersOf(headers: Readonly<Record<string, unknown>>): string[] {
  const named = Object.entries(headers).filter(([name]) => ![":status", "date", "content-length"].includes(name));
  return named.map(([name, value]) => `${name}: ${withoutIds(String(value)).replace(/^[\da-f]{16}$/, "HASH")}`).sort();
}

async function expectAcquainted({ daemon }: WholeAgent, client: CorrosionClient): Promise<void> {
  await eventually(async () => {
    expect([...daemon.database.holdings().values()].filter(({ head }) => head > 0)).toHaveLength(2);
    expect(JSON.stringify(await client.admin({ Cluster: "Members" }))).toContain('"rtts":[');
  });
}

const NEEDS_RECORDING = skipEvenInCi(
  existsSync(DIR) ? undefined : "the exchanges with Corrosion are not beside the checkout",
);

describe("an exchange with Corrosion", NEEDS_RECORDING, () => {
  const agents: WholeAgent[] = [];
  const numberings = new Map<string, { theirs: Numbering; ours: Numbering }>();
  let client: CorrosionClient;

  beforeAll(async () => {
    const schema = readFileSync(new URL("schema.sql", DIR), "utf8");
    const seed = await startAgent(schema);
    agents.push(seed, await startAgent(schema, { seed }));
    client = new CorrosionClient(seed);
    await expectAcquainted(seed, client);
  });

  afterAll(async () => {
    client.close();
    for (const agent of agents) await agent.stop();
  });

  async function expectTold(
    answer: Answer,
    told: NonNullable<Recorded["told"]>,
    theirs: Numbering,
    ours: Numbering,
  ): Promise<void> {
    let expected = "";
    for (const step of told) {
      if (Array.isArray(step.after)) expect((await client.post("/v1/transactions", step.after)).status).toBe(200);
      expected += step.lines;
      await eventually(() =>
        expect(answer.text.split("\n").length).toBeGreaterThanOrEqual(expected.split("\n").length),
      );
      await client.flush();
      expect(ours.even(answer.text)).toBe(theirs.even(expected));
    }
  }

  test("is recorded for each known difference", () => {
    expect(EXCHANGES.map(([name]) => name)).toEqual(expect.arrayContaining(Object.keys(DIFFERENCES)));
  });

  test.each(EXCHANGES)("%s", async (name, { request, answer: recorded, told }) => {
    const [, status, text] = DIFFERENCES[name] ?? [];
    if (request.frame !== undefined) {
      const frames = JSON.stringify(await client.admin(request.frame));
      if (text !== undefined) return expect(frames).toMatch(text);
      return expect(withoutIds(frames)).toBe(withoutIds(JSON.stringify(recorded.frames)));
    }
    const theirId = recorded.headers["corro-query-id"] ?? name;
    const { theirs, ours } = numberings.get(theirId) ?? { theirs: new Numbering(), ours: new Numbering() };
    numberings.set(theirId, { theirs, ours });
    const path = request.path
      .replace(UUID, (id) => ours.id || id)
      .replace(/(?<=from=)[1-9]\d*/, (from) => `${Number(from) + (ours.firstChange ?? 0)}`);
    const answer = await client.open({ ...request, path });
    expect(answer.status).toBe(status ?? recorded.status);
    if (text !== undefined) return eventually(() => expect(answer.text).toMatch(text));
    expect(headersOf(answer.headers)).toEqual(headersOf(recorded.headers));
    const id = String(answer.headers["corro-query-id"]);
    expect(id).toBe((ours.id ||= id));
    if (told === undefined || answer.status !== 200) await answer.closed;
    if (told === undefined) expect(withoutIds(answer.text)).toBe(withoutIds(recorded.body ?? ""));
    else await expectTold(answer, told, theirs, ours);
    answer.stream.close();
  });
});
