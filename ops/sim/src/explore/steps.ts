/** Performs the steps of a history. A step is a short text, so that a history can be read, kept in a test and replayed. */
import { compareStamps, holds, must, type RowWrite } from "@patina/base";
import type { Saved, ExploredStore } from "./explored-store.ts";
import type { AcknowledgedWrite, WrittenText } from "./acknowledged.ts";
import { DAY_MS, linkOf, type NodeState, QUIET_MS, type World } from "./world.ts";
import { isStoreStep, takeStoreStep, zoneOf } from "./store-steps.ts";

/** Steps that share a limit, with the name of the limit. */
const LIMIT_OF: Readonly<Record<string, string>> = {
  badpair: "bad",
  powerloss: "crash",
  put: "lease",
  take: "lease",
  touch: "lease",
  end: "lease",
  hand: "lease",
};
/** Steps without a limit, since they are neither writes nor faults. */
const UNLIMITED = new Set(["some", "talk", "deliver", "frame", "start", "heal"]);

const rowOf = (id: string, value: string | undefined, more: RowWrite["values"]): RowWrite =>
  value === undefined ? { table: "t", values: { id }, deleted: true } : { table: "t", values: { id, value, ...more } };

/** Throws for an unknown step, and if the step breaks a rule. */
export function takeStep(world: World, step: string): void {
  const [word = "", a = "", b = "", c = ""] = step.split(" ");
  const [i, j] = [Number(a), Number(b)];
  const limit = LIMIT_OF[word] ?? word;
  if (!UNLIMITED.has(word)) world.used = { ...world.used, [limit]: (world.used[limit] ?? 0) + 1 };
  if (isStoreStep(word)) return takeStoreStep(world, word, i, b, c);
  switch (word) {
    case "write":
      return write(world, i, [{ key: b, text: textOf(world, "v") }]);
    case "delete":
      return write(world, i, [{ key: b, text: undefined }]);
    case "pair":
      return write(world, i, pairOf(textOf(world, "p")));
    case "tx":
      return write(world, i, rowsIn(b, textOf(world, "x")));
    case "frame":
      return void world.deliver(i, j);
    case "deliver":
      for (let left = world.queues.get(`${i}>${j}`)?.length ?? 0; left > 0; left--) world.deliver(i, j);
      return;
    case "talk":
      return talk(world, i, j);
    case "part":
    case "some":
      for (let left = Number(c); left > 0 && (world.deliver(i, j) || world.deliver(j, i)); left--);
      return;
    case "drop":
      if (b === "") return takeStoreStep(world, "erase", i, "", "");
      cutLink(world, i, j);
      return healLink(world, i, j);
    case "cut":
      return cutLink(world, i, j);
    case "heal":
      return healLink(world, i, j);
    case "sync":
      world.sync(i, j);
      return world.isAtomic ? talk(world, i, j) : undefined;
    case "settle":
      return void settle(world);
    case "quiet":
      return quiet(world, QUIET_MS);
    case "days":
      quiet(world, QUIET_MS); // Members notice who is missing, and count the day from then on.
      return quiet(world, DAY_MS);
    default:
      return takeHostStep(world, step, i, j);
  }
}

/** Steps that happen to a host or its disk. */
function takeHostStep(world: World, step: string, i: number, j: number): void {
  switch (step.split(" ")[0]) {
    case "alone":
      for (const other of world.nodes) if (other.i !== i) cutLink(world, i, other.i);
      return;
    case "forgot":
      if (world.storeOf(i).deletions.horizon === 0n) throw new Error(`member ${i} has forgotten no deletion`);
      return;
    case "leave":
      return world.end(i, (database) => database.saved(), "left");
    case "retire":
      world.own(i).absence = "retired";
      return allowLosses(world, i, () => (world.own(i).disk = undefined));
    case "copy":
      return void (world.own(i).copy = world.storeOf(i).saved());
    case "back":
      world.wallMs++; // Otherwise a version that is issued again would get the same stamp, too.
      return changeDisk(world, i, must(world.nodes[i]?.copy, "a copy to put back"));
    case "lose":
      world.own(i).databases += 10; // Avoids the ids of databases that saved copies still contain.
      return changeDisk(world, i, world.image);
    case "image":
      if (world.storeOf(i).isComplete) world.image = world.storeOf(i).image();
      return;
    case "crash":
      world.end(i, (database) => database.saved());
      return world.start(i);
    case "powerloss":
      loseUnsynced(world, i);
      return world.start(i);
    case "stop":
      return world.end(i, (database) => database.saved());
    case "join":
    case "start":
      return world.start(i);
    case "evict":
      return evict(world, i, j);
    default:
      throw new Error(`unknown step "${step}"`);
  }
}

function pairOf(text: string): { key: string; text: string }[] {
  return ["a", "b"].map((key) => ({ key, text }));
}

function textOf(world: World, mark: string): string {
  return `${mark}${++world.texts}`;
}

/** Parses `+a-b+c`: write a, delete b, write c. Only the last operation on each row counts. */
export function rowsIn(ops: string, text: string): WrittenText[] {
  const written = [...ops.matchAll(/([+-])([a-z])/g)].map(([, sign, key = ""]) => ({
    key,
    text: sign === "+" ? text : undefined,
  }));
  return [...new Map(written.map((it) => [it.key, it])).values()];
}

function write(world: World, i: number, written: readonly WrittenText[]): void {
  const { seen } = world.storeOf(i);
  const acknowledged = written.map((it) => ({ ...it, replaced: seen.get(`t/${it.key}`)?.text }));
  const zone = zoneOf(world.storeOf(i), world.texts);
  const outcome = world.submit(
    i,
    { kind: "rows", rows: written.map(({ key, text }) => rowOf(key, text, zone)) },
    acknowledged,
  );
  if (outcome?.ok === false) throw new Error(`a write failed: ${outcome.error.message}`);
}

/** Delivers everything between two members until neither sends more. */
function talk(world: World, i: number, j: number): void {
  for (let frames = 0; world.deliver(i, j) || world.deliver(j, i); frames++) {
    if (frames > 2000) throw new Error("a conversation without end");
  }
}

function cutLink(world: World, i: number, j: number): void {
  world.cut.add(linkOf(i, j));
  world.closeBetween(i, j);
  world.run();
}

function healLink(world: World, i: number, j: number): void {
  world.cut.delete(linkOf(i, j));
  for (const [from, to] of [
    [i, j],
    [j, i],
  ] as const) {
    if (world.nodes[from]?.redials.has(to) !== true) continue;
    const node = world.own(from);
    node.redials = new Set([...node.redials].filter((it) => it !== to));
    const other = must(world.nodes[to], "a node").id;
    if (node.isUp) world.give(from, { kind: "wake", timer: { kind: "redial", node: other } });
  }
  world.run();
}

function evict(world: World, i: number, j: number): void {
  const row = world.storeOf(i).members.eviction(must(world.nodes[j], "a node").id);
  if (row !== undefined) world.submit(i, { kind: "rows", rows: [row] });
}

/** Replaces the disk by an empty one, a checkpoint or an earlier copy. */
function changeDisk(world: World, i: number, disk: Saved | undefined): void {
  const node = world.own(i);
  if (node.isUp) world.end(i, (database) => database.saved());
  allowLosses(world, i, () => (world.own(i).disk = disk));
  world.own(i).hasLostDisk = true;
  world.start(i);
  const { origin, members } = world.storeOf(i);
  const head = disk?.held.get(origin)?.head ?? 0;
  const holdsMore = ({ database, disk: theirs }: NodeState): boolean =>
    holds((database?.holdings() ?? theirs?.held)?.get(origin), head + 1);
  if (world.nodes.some((it) => members.isNodeEvicted(it.id) && holdsMore(it)))
    world.events = [...world.events, `${i}:reissued`];
}

function loseUnsynced(world: World, i: number): void {
  const { afterPowerLoss } = world.storeOf(i);
  world.end(i, (database) => database.saved());
  allowLosses(world, i, () => (world.own(i).disk = afterPowerLoss));
}

/** Performs the loss. Acknowledged writes that no disk holds afterwards may be missing from then on. */
function allowLosses(world: World, i: number, lose: () => void): void {
  lose();
  const disks = world.nodes.flatMap((node) => {
    const disk = node.isUp && node.i !== i ? node.database?.afterPowerLoss : node.disk;
    return disk === undefined ? [] : [disk];
  });
  const has = ({ seen, held }: Saved, it: AcknowledgedWrite): boolean => {
    const row = seen.get(`t/${it.key}`);
    return row === undefined ? holds(held.get(it.origin), it.version) : compareStamps(row, it) >= 0;
  };
  world.acknowledged = world.acknowledged.map((it) =>
    it.isLossAllowed || disks.some((disk) => has(disk, it)) ? it : { ...it, isLossAllowed: true },
  );
}

/** Time passes without healing anything, long enough to forget deletions that all members hold. */
function quiet(world: World, ms: number): void {
  for (let pass = 0; pass < 4; pass++) {
    world.deliverAll();
    world.pass(pass === 0 ? ms : 31_000);
    syncAll(world);
  }
}

function syncAll(world: World): void {
  for (const a of world.nodes) {
    for (const b of world.nodes) {
      // Steps replace node objects, so each node is looked up again.
      const [from, to] = [world.nodes[a.i], world.nodes[b.i]];
      if (a.i === b.i || from?.isUp !== true || to?.isUp !== true || world.isCut(a.i, b.i)) continue;
      world.sync(a.i, b.i);
      world.deliverAll();
    }
  }
}

/** Ends every fault, starts every node and delivers every message. */
export function heal(world: World): void {
  if (world.aheadMs.length > 0) {
    world.aheadMs = [];
    world.pass(0); // Agents look again at the changes that have waited.
  }
  for (const link of [...world.cut]) healLink(world, ...(link.split("-").map(Number) as [number, number]));
  for (const { i, isUp, absence } of world.nodes) if (!isUp && absence === undefined) world.start(i);
  world.deliverAll();
}

export const PASSES_MAX = 14;

/** Heals and synchronizes until all members are equal or nothing changes. Returns the number of passes. */
export function settle(world: World): number {
  heal(world);
  let last = "";
  let same = 0;
  for (let pass = 0; pass < PASSES_MAX; pass++) {
    evictRetired(world);
    syncAll(world);
    const present = world.nodes.filter(({ absence }) => absence === undefined);
    const states = present.map(({ database }) => (database === undefined ? "" : stateOf(database)));
    const isQuiet = present.every(({ database, agent }) => database?.isComplete === true && agent?.hasSynced === true);
    if (isQuiet && new Set(states).size === 1 && world.unanswered.size === 0) return pass;
    same = states.join() === last ? same + 1 : 0;
    if (same >= 2) return pass;
    last = states.join();
    world.pass(31_000);
  }
  return PASSES_MAX;
}

/** As the operator does for a host that is gone for good. */
function evictRetired(world: World): void {
  const first = must(
    world.nodes.find(({ isUp }) => isUp),
    "a running node",
  );
  for (const { i, absence } of world.nodes) if (absence === "retired") evict(world, first.i, i);
}

function stateOf(database: ExploredStore): string {
  return `${database.comparableDigest() ?? database.digest()}${database.isComplete}${[...database.holdings()]
    .map(([origin, { head, gaps }]) => `${origin}${head}${gaps.toString()}`)
    .sort()
    .join()}`;
}
