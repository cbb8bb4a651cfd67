/**
 * Plays automatic removals among real agents on SQLite. Any member may drop any other's rows at any time, which is worse than every real
 * guess. In the end, each machine must be as its owner left it, unless another worker has claimed it.
 */
import { must, originNode, Rng, type RowWrite, type Write } from "@patina/base";
import { ReplicatedDatabase } from "@patina/database";
import { rowsOf } from "../check.ts";
import { choicesOf, type Scope } from "../choices.ts";
import { beginExploring, endExploring } from "../controlled-chance.ts";
import { DiskFolders, ExploredFileStore } from "../explored-file-store.ts";
import { PASSES_MAX, settle, takeStep } from "../steps.ts";
import { World } from "../world.ts";

const SCOPE: Scope = {
  members: 3,
  isAtomic: true,
  gossip: { snapshotBytes: 1, wantVersionsMax: 2 },
  limits: { alone: 3, quiet: 2, days: 2, evict: 3, crash: 2, part: 6, drop: 2, sync: 4 },
  about: "cuts of days, crashes and interrupted merges around wrong removals",
};
const MEMBERS = [0, 1, 2];
const WRITES = /^(run|finish|seize|guess|rescue) /;
const STEPS_MAX = 30;
const RESCUES_MAX = 100;

/** Steps: `run I KEY`, `finish I KEY`, `seize I OWNER KEY`, `guess I OWNER` and `rescue I`, beside those of `takeStep`. */
class Removals {
  readonly #world: World;
  /** By id, what its first owner last wrote; undefined after a deletion. */
  readonly #expected = new Map<string, string | undefined>();
  readonly #seized = new Set<string>();

  constructor(world: World) {
    this.#world = world;
    settle(world);
    for (const i of MEMBERS) {
      const database = this.#database(i);
      this.#write(i, database.workers.buildNameWrites(originNode(database.origin), `w${i}`));
      for (const key of ["a", "b"]) this.take(`run ${i} ${key}`);
    }
    settle(world);
    world.isAtomic = true;
  }

  draw(rng: Rng): string {
    const [i, key] = [rng.below(MEMBERS.length), rng.pick(["a", "b", "c"])];
    const other = (i + 1 + rng.below(MEMBERS.length - 1)) % MEMBERS.length;
    const own = [
      `run ${i} ${key}`,
      `finish ${i} ${key}`,
      `seize ${i} ${other} ${key}`,
      `guess ${i} ${other}`,
      `rescue ${i}`,
    ];
    const all = [...choicesOf(this.#world, SCOPE), ...own];
    const word = rng.pick([...new Set(all.map((step) => step.split(" ")[0]))]);
    return rng.pick(all.filter((step) => step.split(" ")[0] === word)) ?? "settle";
  }

  take(step: string): void {
    const [word, at, b = "", c = ""] = step.split(" ");
    const i = Number(at);
    // A restarted agent holds writes back for a while, and this record needs each outcome at once.
    if (WRITES.test(step) && this.#world.submit(i, { kind: "rows", rows: [] })?.ok !== true) return;
    if (word === "run" || word === "finish") this.#change(i, `${i}${b}`, word === "run");
    else if (word === "seize") this.#seize(i, b + c);
    else if (word === "rescue") this.#rescue(i);
    else if (word === "guess")
      this.#write(i, this.#database(i).droppedRows.buildDropWrites(`w${b}`, this.#database(i).workerRows.of(`w${b}`)));
    else takeStep(this.#world, step);
  }

  problems(): string[] {
    for (let pass = 0; pass < PASSES_MAX; pass++) {
      settle(this.#world);
      if (!MEMBERS.map((i) => this.#rescue(i)).includes(true)) break;
    }
    const copies = MEMBERS.map((i) => rowsOf(this.#world.storeOf(i)));
    if (new Set(copies).size > 1) return [`rows differ: ${copies.join(" | ")}`];
    const { seen } = this.#world.storeOf(0);
    return [...this.#expected].flatMap(([id, text]) => {
      const row = seen.get(`leases/${id}`);
      if (this.#seized.has(id)) return row === undefined || row.owner === `w${id[0]}` ? `a claim is lost: ${id}` : [];
      return row?.text === text
        ? []
        : `${text === undefined ? "a deleted row is back" : "an acknowledged write is lost"}: ${id}`;
    });
  }

  #change(i: number, id: string, isRunning: boolean): void {
    this.#rescue(i);
    if (this.#seized.has(id) && this.#world.storeOf(i).seen.get(`leases/${id}`) === undefined) return; // It would be a new machine.
    const term = BigInt(++this.#world.texts);
    const row = isRunning ? { values: { id, worker: `w${i}`, term } } : { values: { id }, deleted: true };
    if (this.#write(i, [{ table: "leases", ...row }])) this.#expected.set(id, isRunning ? `w${i}:${term}` : undefined);
  }

  #seize(i: number, id: string): void {
    if (this.#seized.has(id)) return;
    if (this.#submit(i, { kind: "handoffs", handoffs: [{ table: "leases", key: [id], to: undefined }] }))
      this.#seized.add(id);
  }

  /** Returns whether there was anything to write. */
  #rescue(i: number): boolean {
    const { rewrites } = this.#database(i).droppedRows.nextRewrites(RESCUES_MAX);
    for (const { write } of rewrites) this.#write(i, [write]);
    this.#database(i).droppedRows.discardCopies(rewrites.map(({ kept }) => kept));
    return rewrites.length > 0;
  }

  #write(i: number, rows: readonly RowWrite[]): boolean {
    return this.#submit(i, { kind: "rows", rows });
  }

  #submit(i: number, write: Write): boolean {
    return must(this.#world.submit(i, write), "an outcome at once").ok;
  }

  #database(i: number): ReplicatedDatabase {
    const database = this.#world.storeOf(i);
    return must(database instanceof ReplicatedDatabase ? database : undefined, "a store on SQLite");
  }
}

/** Plays the steps of a text, or those that a seed draws. */
export function playRemovals(plan: string | number): {
  readonly history: string;
  readonly problems: readonly string[];
} {
  beginExploring(SCOPE.gossip);
  const folders = new DiskFolders();
  const world = new World(SCOPE, (options) => new ExploredFileStore(folders, options));
  try {
    const removals = new Removals(world);
    const [given, rng, steps] = [
      typeof plan === "string" ? plan.split(" · ") : undefined,
      new Rng(Number(plan) || 0),
      [] as string[],
    ];
    while (steps.length < (given?.length ?? STEPS_MAX)) {
      const step = given?.[steps.length] ?? removals.draw(rng);
      steps.push(step);
      removals.take(step);
    }
    return { history: steps.join(" · "), problems: removals.problems() };
  } finally {
    for (const { database } of world.nodes) database?.close();
    folders.remove();
    endExploring();
  }
}
