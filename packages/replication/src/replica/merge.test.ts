/** Which rows a merge removes, keeps and brings back. */
import { type Change, headsOf, Ranges, type RowWrite } from "@patina/base";
import { describe, expect, test } from "vitest";
import { testAgentConfig as config } from "../config.ts";
import type { MergeReason } from "../protocol.ts";
import { ModelDatabase } from "../testing/model-store.ts";
import { FAR, give, gone, made, row } from "../testing/store-suite.ts";
import { EarlyChanges } from "./early-changes.ts";
import { PurgeAnnouncements } from "./purge-announcements.ts";
import { Merge } from "./merge.ts";
import { TombstoneGc } from "./tombstone-gc.ts";
import { SnapshotSender } from "./snapshot-sender.ts";

const NOW = { monotonicMs: 0, wallMs: 1_900_000_000_000 };
const keysOf = (database: ModelDatabase): string => [...database.rows.keys()].sort().join("");
const forget = (database: ModelDatabase): void => database.deletions.startPurge(headsOf(database.holdings()), FAR, FAR);

function forgotten(database: ModelDatabase, ...rows: RowWrite[]): Change {
  const change = made(database, ...rows);
  forget(database);
  return change;
}

/** Two copies of the rows a, b and c. */
function copies(): [ModelDatabase, ModelDatabase] {
  const [ours, theirs] = [new ModelDatabase(1), new ModelDatabase(2)];
  give(ours, made(theirs, row("a", "1"), row("b", "1"), row("c", "1")));
  return [ours, theirs];
}

/** `onPiece` runs before each piece is read. */
function merge(
  into: ModelDatabase,
  from: ModelDatabase,
  reason: MergeReason,
  onPiece?: (n: number, merge: Merge) => void,
): void {
  const merging = new Merge(into, config, new EarlyChanges(config));
  const [heard, answerer] = [
    new PurgeAnnouncements(into),
    new SnapshotSender(from, config, new TombstoneGc(from, config)),
  ];
  const effects = merging.begin(from.node, reason, NOW);
  let pieces = 0;
  for (const effect of effects) {
    if (effect.kind === "wake") effects.push(...merging.sweep(NOW).effects);
    if (effect.kind !== "frame") continue;
    const { frame } = effect;
    if (frame.kind === "piece-want") {
      onPiece?.(pieces++, merging);
      effects.push(...answerer.sendPiece(into.node, frame, NOW));
    } else if (frame.kind === "piece")
      effects.push(...merging.onPiece(from.node, frame, heard.take(from.node), NOW).effects);
    else if (frame.kind === "horizon" || frame.kind === "forgotten" || frame.kind === "settled")
      heard.onFrame(from.node, frame);
  }
}

describe("a merge", () => {
  test("two copies that have both forgotten deletions keep the writes and the deletions of both", () => {
    const [ours, theirs] = copies();
    forgotten(ours, gone("a"), row("x", "1"));
    forgotten(theirs, gone("b"), row("y", "1"));
    merge(ours, theirs, "outdated");
    merge(theirs, ours, "outdated");
    expect([keysOf(ours), keysOf(theirs), ours.holdings()]).toEqual(["cxy", "cxy", theirs.holdings()]);
  });

  test("a merge that is interrupted removes nothing, and holds nothing", () => {
    const [ours, theirs] = copies();
    const held = ours.holdings();
    forgotten(theirs, gone("a"));
    merge(ours, theirs, "outdated", (n, merging) => n === 1 && merging.forgetPeer(theirs.node));
    expect([keysOf(ours), ours.holdings()]).toEqual(["abc", held]);
  });

  test("a row stays if the peer came to hold its version only after it forgot, since it may lack the row for another reason", () => {
    const [ours, theirs] = copies();
    made(ours, row("x", "1"));
    made(theirs, row("c", "2"));
    forgotten(theirs, gone("a"));
    theirs.forget(ours.origin, Ranges.of(1, 1));
    merge(ours, theirs, "outdated");
    expect(keysOf(ours)).toBe("bcx");
  });

  test("a merge starts again if the peer forgets a deletion of a row that it has sent", () => {
    const [ours, theirs] = copies();
    forgotten(theirs, gone("c"));
    merge(ours, theirs, "outdated", (n) => n === 1 && forgotten(theirs, gone("a")));
    expect(keysOf(ours)).toBe("b");
  });

  test("between copies with the same versions, a missing row is brought back and never removed", () => {
    const [ours, theirs] = copies();
    give(ours, forgotten(theirs, gone("c")));
    theirs.put("t/a", undefined);
    merge(ours, theirs, "differing");
    merge(theirs, ours, "differing");
    expect([keysOf(ours), keysOf(theirs)]).toEqual(["ab", "ab"]);
  });

  test("an outdated peer does not bring a deleted row back", () => {
    const [ours, theirs] = copies();
    forgotten(ours, gone("a"));
    merge(ours, theirs, "lost-writer");
    expect(keysOf(ours)).toBe("bc");
  });

  test("a row stays whose version number the peer holds with other content", () => {
    const [ours, theirs] = copies();
    made(ours, row("x", "1"));
    give(theirs, made(new ModelDatabase(1), row("y", "1")));
    made(theirs, row("c", "2"));
    forgotten(theirs, gone("a"));
    ours.lineage.setForks(new Map([[ours.origin, 0]]));
    merge(ours, theirs, "differing");
    expect(keysOf(ours)).toBe("bcxy");
  });
});
