/**
 * Interleaves a store move with an agent's checkpoints and with an operator's restore, at each of their requests. Whatever was
 * acknowledged is in the new store afterwards, and every checkpoint there can be restored.
 */
import { type AgentStore, openStore } from "@patina/backup";
import { CLUSTER } from "@patina/backup/testing";
import { asAppError } from "@patina/base";
import { sized } from "@patina/base/testing";
import { listCheckpoints, verifyCheckpoint } from "@patina/checkpoint";
import { expect, onTestFinished, test } from "vitest";
import { type MoveKind, MovingRegion, type Raced, type Schedule } from "../testing/moving-region.ts";
import { NEVER, type Stop } from "../testing/stepped-process.ts";

/** Schedules from one that is played to the next. It is prime, so that it does not always skip the same stops. */
const STRIDE = sized(23, 1);
const ANY = /^/;
/**
 * The move's requests whose order against a rival's requests matters. The others read objects that never change, or write to
 * the new store before anybody uses it.
 */
const DECISIVE_IN_MOVE = /^(put old |list old v1\/(iad\/)?$|put new moves\/done|(pause|switch) agent)/;
/** A move changes only its markers in the old store, so a restore's other reads get the same response at any time. */
const DECISIVE_IN_RESTORE = /^(put |delete |list old (sealing|v1\/iad\/moved)\/)/;
/** An upload that straddles the switch may only notice that the new store lacks a chunk or its own manifest. */
const UPLOAD_REFUSALS = ["object-store-moved", "object-store", "checkpoint-unknown"];
const REFUSED = "refused";

interface Rival<T> {
  readonly work: (agent: AgentStore) => Promise<T>;
  readonly decisive: RegExp;
  /** Throws if the race has broken a rule, and otherwise names what has happened. */
  readonly judge: (raced: Raced<T>) => Promise<string[]>;
}

function stopsAt(requests: readonly string[], kind: RegExp): Stop[] {
  const countIn = (made: readonly string[]): number => made.filter((request) => kind.test(request)).length;
  return Array.from({ length: countIn(requests) }, (_, n) => (made) => countIn(made) > n);
}

/**
 * The whole rival before each request of the move, and the whole move before each request of the rival. Then every pair of
 * decisive requests, in both orders.
 */
function schedulesOf(requests: Raced<unknown>["requests"], decisiveInRival: RegExp): Schedule[] {
  return [
    ...stopsAt(requests.move, ANY).map((move): Schedule => ({ first: "move", move, rival: NEVER })),
    ...stopsAt(requests.rival, ANY).map((rival): Schedule => ({ first: "rival", move: NEVER, rival })),
    ...stopsAt(requests.move, DECISIVE_IN_MOVE).flatMap((move) =>
      stopsAt(requests.rival, decisiveInRival).flatMap((rival) =>
        (["move", "rival"] as const).map((first) => ({ first, move, rival })),
      ),
    ),
  ];
}

/** The store has a base with the row `a`, and a delta with `b`. The row `c` waits for a checkpoint. */
async function regionToMove(kind: MoveKind): Promise<{ region: MovingRegion; base: string }> {
  const region = new MovingRegion(kind);
  onTestFinished(async () => region.close());
  await region.giveHistory();
  const member = await region.start();
  const take = async (row: string, level: "base" | "d0"): Promise<string> => {
    member.write(row);
    region.nowMs += 1000;
    const writer = member.writerTo(await region.open(), async () => region.open());
    return idOf(level === "base" ? await writer.takeBase() : await writer.takeDelta(level));
  };
  const base = await take("a", "base");
  await take("b", "d0");
  member.write("c");
  await region.prepare();
  return { region, base };
}

function idOf(taken: { readonly id: string } | string): string {
  return typeof taken === "string" ? expect.unreachable(taken) : taken.id;
}

/** Returns everything that has happened in any schedule, so that a test can tell that it has reached both sides of a race. */
async function raceEverywhere<T>(region: MovingRegion, { work, decisive, judge }: Rival<T>): Promise<string[]> {
  const { requests } = await region.race(work, { first: "rival", rival: NEVER, move: NEVER });
  const schedules = schedulesOf(requests, decisive).filter((_, n) => n % STRIDE === 0);
  const happened = new Set<string>();
  for (const schedule of schedules) {
    const raced = await region.race(work, schedule);
    const objects = await region.openNewStore();
    for (const { id } of await listCheckpoints(objects, CLUSTER)) {
      const { findings } = await verifyCheckpoint(objects, CLUSTER, id, { data: true });
      expect(findings, `a checkpoint cannot be restored if ${raced.description}`).toEqual([]);
    }
    for (const what of await judge(raced)) happened.add(what);
  }
  process.stdout.write(`${expect.getState().currentTestName}: ${schedules.length} schedules\n`);
  return [...happened].sort();
}

/** Takes checkpoints one after another, and returns the id of each, or `REFUSED`. */
async function upload(region: MovingRegion, agent: AgentStore, levels: readonly ("base" | "d0")[]): Promise<string[]> {
  const writer = region.member.writerTo(agent.objects, async () => openStore(agent.location, { isForAgent: true }));
  const ids: string[] = [];
  for (const level of levels) {
    region.nowMs += 1000;
    const taken = await (level === "base" ? writer.takeBase() : writer.takeDelta(level)).catch((thrown: unknown) => {
      if (!UPLOAD_REFUSALS.includes(asAppError(thrown).code)) throw thrown;
      return REFUSED;
    });
    ids.push(typeof taken === "string" ? REFUSED : taken.id);
  }
  return ids;
}

// The second delta builds on the first, which the move may have missed.
test.each<[MoveKind, ("base" | "d0")[]]>([
  [{ of: "fleet", isPauseLost: true }, ["d0", "d0"]],
  [{ of: "fleet", isPauseLost: true }, ["base"]],
  [{ of: "fleet" }, ["d0", "d0"]],
  [{ of: "fleet" }, ["base"]],
  [{ of: "cluster" }, ["d0", "d0"]],
  [{ of: "cluster" }, ["base"]],
])("a move %j against the checkpoints %j", async (kind, levels) => {
  const { region } = await regionToMove(kind);
  // Deltas do not look for the move marker. If the agent misses its pause, only its next checkpoint has their rows again.
  const mayMiss = kind.isPauseLost === true && !levels.includes("base");
  const happened = await raceEverywhere(region, {
    work: async (agent) => upload(region, agent, levels),
    decisive: ANY,
    async judge({ outcome, description }) {
      if ("thrown" in outcome) throw outcome.thrown;
      const stored = (await listCheckpoints(await region.openNewStore(), CLUSTER)).map(({ id }) => id);
      const missed = outcome.value.filter((id) => id !== REFUSED && !stored.includes(id));
      if (!mayMiss) expect(missed, `an acknowledged checkpoint is lost if ${description}`).toEqual([]);
      else if (missed.length > 0) {
        expect(await upload(region, region.agentStore, ["d0"]), description).not.toEqual([REFUSED]);
        expect((await region.hostAfterMove()).rows, description).toEqual(["a", "b", "c"]);
      }
      return outcome.value.map((id) => (id === REFUSED ? REFUSED : "acknowledged"));
    },
  });
  expect(happened).toEqual(["acknowledged", REFUSED]);
});

test.each<MoveKind>([{ of: "fleet" }, { of: "cluster" }])("a move %j against a restore", async (kind) => {
  const { region, base } = await regionToMove(kind);
  const [untouched, restored] = [
    { generation: 1, rows: ["a", "b"] },
    { generation: 2, rows: ["a"] },
  ];
  const happened = await raceEverywhere(region, {
    work: async () => region.restore(base),
    decisive: DECISIVE_IN_RESTORE,
    async judge({ outcome, description }) {
      const host = await region.hostAfterMove();
      const error = "thrown" in outcome ? asAppError(outcome.thrown) : undefined;
      if (error !== undefined) expect(error.code, description).toBe("object-store-moved");
      if (error === undefined || error.message.includes("generation 2 of iad has started")) {
        expect(host, `a committed restore is lost if ${description}`).toEqual(restored);
        return ["committed"];
      }
      if (!error.message.includes("generation 2 of iad may have started")) {
        expect(host, `a refused restore takes effect if ${description}`).toEqual(untouched);
        return [REFUSED];
      }
      expect([untouched, restored], description).toContainEqual(host);
      // As the error's hint says, the same request in the new store restores exactly once.
      await region.restore(base, { fleet: region.fleetAfterMove });
      expect(await region.hostAfterMove(), description).toEqual(restored);
      return [`uncertain, in generation ${host.generation}`];
    },
  });
  const uncertain = sized([], ["uncertain, in generation 1", "uncertain, in generation 2"]);
  expect(happened).toEqual(expect.arrayContaining(["committed", REFUSED, ...uncertain]));
});
