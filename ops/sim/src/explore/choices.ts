/** Lists the possible next steps within the limits of a scope. */
import { rowsIn } from "./steps.ts";
import type { World } from "./world.ts";

/** What to explore: the number of agents, the steps before, and how often each kind of step may happen. */
export interface Scope {
  readonly members: number;
  /** Further nodes, which the step `join` starts. */
  readonly spare?: number;
  readonly about: string;
  /** Steps taken first, which count towards no limit. */
  readonly begin?: readonly string[];
  readonly limits: Readonly<Record<string, number>>;
  readonly keys?: readonly string[];
  /** Transactions for the step `tx`. */
  readonly transactions?: readonly string[];
  /** Delivers everything between two members, with all that follows from it, as one step. */
  readonly isAtomic?: boolean;
  /** Members that write. Default: all. */
  readonly writers?: readonly number[];
  /** Members that faults happen to. Default: all. */
  readonly faulty?: readonly number[];
  /** By member, how many milliseconds its clock is ahead. */
  readonly aheadMs?: readonly number[];
  /** Limits of gossip. */
  readonly gossip?: Readonly<Record<string, number>>;
}

export function choicesOf(world: World, scope: Scope): string[] {
  const left = (word: string): boolean => (scope.limits[word] ?? 0) > (world.used[word] ?? 0);
  return [
    ...writes(world, scope, left),
    ...(scope.isAtomic === true
      ? conversations(world, left)
      : [...world.queues.keys()].sort().map((key) => `deliver ${key.replace(">", " ")}`)),
    ...faults(world, scope, left),
    ...["quiet", "days"].filter(left),
  ];
}

type Left = (word: string) => boolean;

function writes({ nodes }: World, { writers, keys = ["a"], transactions = [] }: Scope, left: Left): string[] {
  return nodes.flatMap(({ i, database }) => {
    if (database === undefined || writers?.includes(i) === false) return [];
    const isThere = (key: string): boolean => database.seen.get(`t/${key}`)?.text !== undefined;
    return [
      ...(left("write") ? keys.map((key) => `write ${i} ${key}`) : []),
      ...(left("pair") ? [`pair ${i}`] : []),
      ...(left("tx")
        ? transactions
            .filter((ops) => rowsIn(ops, "x").every(({ key, text }) => text !== undefined || isThere(key)))
            .map((ops) => `tx ${i} ${ops}`)
        : []),
      ...(left("delete") ? keys.filter(isThere).map((key) => `delete ${i} ${key}`) : []),
    ];
  });
}

function conversations({ nodes, queues }: World, left: Left): string[] {
  return pairsOf(nodes.length).flatMap(([i, j]) => {
    if (!queues.has(`${i}>${j}`) && !queues.has(`${j}>${i}`)) return [];
    const parts = left("part") ? [4, 9, 20].map((frames) => `part ${i} ${j} ${frames}`) : [];
    return [`talk ${i} ${j}`, ...parts, ...(left("drop") ? [`drop ${i} ${j}`] : [])];
  });
}

function faults(world: World, { faulty }: Scope, left: Left): string[] {
  const { nodes, queues } = world;
  const steps: string[] = [];
  for (const { i, isUp, database, copy, absence } of nodes) {
    const isFaulty = faulty?.includes(i) !== false;
    if (isFaulty && absence !== "retired" && left("alone")) steps.push(`alone ${i}`);
    if (absence === "spare" && left("join")) steps.push(`join ${i}`);
    if (absence !== undefined) continue;
    const isBusy = (j: number): boolean => queues.has(`${i}>${j}`) || queues.has(`${j}>${i}`);
    const others = nodes.filter((it) => it.i !== i && it.isUp).map((it) => it.i);
    if (isUp && left("sync")) {
      steps.push(...others.filter((j) => !world.isCut(i, j) && !isBusy(j)).map((j) => `sync ${i} ${j}`));
    }
    if (!isFaulty) continue;
    if (isUp && left("leave")) steps.push(`leave ${i}`);
    if (!isUp && left("retire") && others.length > 1) steps.push(`retire ${i}`);
    if (isUp && left("copy")) steps.push(`copy ${i}`);
    if (copy !== undefined && left("back")) steps.push(`back ${i}`);
    if (isUp && left("crash")) steps.push(`crash ${i}`, ...(database?.isDurable === false ? [`powerloss ${i}`] : []));
    if (isUp && left("stop")) steps.push(`stop ${i}`);
    if (!isUp) steps.push(`start ${i}`);
    if (left("evict")) steps.push(...others.filter((j) => !isUp || world.isCut(i, j)).map((j) => `evict ${j} ${i}`));
    if (isUp && left("image") && database?.isComplete === true) steps.push(`image ${i}`);
    if (left("lose")) steps.push(`lose ${i}`);
  }
  if (left("cut"))
    steps.push(
      ...pairsOf(nodes.length)
        .filter(([i, j]) => !world.isCut(i, j))
        .map(([i, j]) => `cut ${i} ${j}`),
    );
  return [...steps, ...[...world.cut].sort().map((link) => `heal ${link.replace("-", " ")}`)];
}

function pairsOf(count: number): [number, number][] {
  return Array.from({ length: count }, (_, i) => i).flatMap((i) =>
    Array.from({ length: count - i - 1 }, (_, k): [number, number] => [i, i + k + 1]),
  );
}
