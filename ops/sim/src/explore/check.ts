/** Checks a world in which every fault is healed and every message has arrived. */
import { compareStamps } from "@patina/base";
import type { AcknowledgedWrite } from "./acknowledged.ts";
import type { ExploredStore } from "./explored-store.ts";
import type { World } from "./world.ts";

/** Returns the problems, the worst first. */
export function problemsOf(world: World): string[] {
  const up = world.nodes.flatMap(({ i, database, agent }) => (database && agent ? [{ i, database, agent }] : []));
  const problems: string[] = [];
  const rows = up.map(({ database }) => rowsOf(database));
  if (new Set(rows).size > 1)
    problems.push(`rows differ: ${rows.map((text, k) => `${up[k]?.i ?? ""}[${text}]`).join(" ")}`);
  const held = up.map(({ database }) => heldBy(database));
  if (new Set(held).size > 1) problems.push(`holdings differ: ${held.join(" | ")}`);
  if (up.some(({ database }) => !database.isComplete)) problems.push("something is owed for good");
  else if (new Set(up.map(({ database }) => database.comparableDigest())).size > 1) problems.push("digests differ");
  if (up.some(({ agent }) => !agent.hasSynced)) problems.push("a member has never caught up");
  if (world.unanswered.size > 0) problems.push("a write was never answered");
  problems.push(...up.flatMap(({ i, database }) => writesMissingAt(world, i, database)));
  const alarm = mayDiffer(world) ? /store-failed|doubled/ : /divergence|store-failed|doubled/;
  const alarms = [...new Set(world.events.filter((it) => alarm.test(it)))];
  if (alarms.length > 0) problems.push(`alarms: ${alarms.join(" ")}`);
  return problems;
}

/** The known causes for which members with equal versions differ until they have merged their rows. */
function mayDiffer({ acknowledged, events }: World): boolean {
  // An evicted member does not confirm a disk that was put back, so it may hold a version that is then issued again.
  const isForked = events.some((it) => it.endsWith("reissued"));
  return (
    isForked ||
    events.some((it) => it.endsWith("restituted")) ||
    acknowledged.some((it) => it.isLate && isDeleted(it, acknowledged))
  );
}

/** A deletion that may be lost may also have arrived. */
function isDeleted(write: AcknowledgedWrite, all: readonly AcknowledgedWrite[]): boolean {
  return all.some((it) => it.key === write.key && it.text === undefined && compareStamps(it, write) > 0);
}

/** Every acknowledged write is there, or a later one of its row, and no deleted row has returned. */
function writesMissingAt({ acknowledged }: World, i: number, { seen }: ExploredStore): string[] {
  return acknowledged.flatMap((write) => {
    if (write.isLossAllowed) return [];
    const { key, text } = write;
    const row = seen.get(`t/${key}`);
    if (row?.text !== undefined) {
      const written = acknowledged.filter(
        (it) => it.key === key && it.origin === row.origin && it.version === row.version && it.hlc === row.hlc,
      );
      if (written.length > 0 && !written.some((it) => it.text === row.text))
        return [`a row of another write: ${key}=${row.text} at ${i}`];
      if (compareStamps(row, write) >= 0) return [];
      // A forgotten deletion does not remove a write that it never saw.
      const isOutlived = text === undefined ? !write.saw.includes(row.text) : isDeleted(write, acknowledged);
      if (isOutlived && written.some(({ isLate }) => isLate)) return [];
      return [
        text === undefined
          ? `a deleted row is back: ${key}=${row.text} at ${i}`
          : `an acknowledged write is lost: ${key}=${text} at ${i}`,
      ];
    }
    return text === undefined || isDeleted(write, acknowledged)
      ? []
      : [`an acknowledged write is lost: ${key}=${text} at ${i}`];
  });
}

export function rowsOf({ seen }: ExploredStore): string {
  const rows = [...seen].filter(([place, { text }]) => /^(t|leases|u)\//.test(place) && text !== undefined);
  return rows
    .map(([place, { text, more }]) => `${place.replace("t/", "")}=${text}${more === undefined ? "" : `/${more}`}`)
    .sort()
    .join();
}

export function heldBy(database: ExploredStore): string {
  const held = [...database.holdings()].map(
    ([origin, { head, gaps }]) =>
      `${Number.parseInt(origin.slice(0, 32), 16) - 1}.${Number(origin.slice(-3))}:${head}${gaps.isEmpty ? "" : `-${gaps.toString()}`}`,
  );
  return held.sort().join(" ");
}

/** Names the kinds of problems without their rows and members, so that equal findings can be counted. */
export function kindOf(problems: readonly string[]): string {
  return [...new Set(problems.map((it) => it.replace(/:.*/s, "").replace(/ at \d/, "")))].sort().join("; ");
}
