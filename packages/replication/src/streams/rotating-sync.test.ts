/** How often a member of a large cluster opens a stream for a single comparison. */
import type { NodeId, Now } from "@patina/base";
import type { Member } from "@patina/membership";
import { expect, test } from "vitest";
import { defaultAgentConfig } from "../config.ts";
import { PeerStreams } from "./peer-streams.ts";
import { RotatingSync } from "./rotating-sync.ts";

const HALF_HOUR_S = 1800;
const idOf = (n: number): NodeId => n.toString(16).padStart(32, "0");

/** The members that are dialed in half an hour, with a round every second. */
function dialedAmong(members: number, isHurried: boolean): (NodeId | undefined)[] {
  const self = { nodeId: idOf(0), boot: 1, address: "a:1" };
  const streams = new PeerStreams(self, { name: "iad", generation: 1 }, defaultAgentConfig);
  const rotation = new RotatingSync(self.nodeId, streams, defaultAgentConfig, () => isHurried);
  const up = new Map(Array.from({ length: members }, (_, n) => [idOf(n + 1), { address: "b:1" } as Member]));
  return Array.from({ length: HALF_HOUR_S }, (_, second) => {
    const now: Now = { monotonicMs: second * 1000, wallMs: second * 1000 };
    const effects = rotation.rotateIfDue(up, () => false, now);
    for (const effect of effects) if (effect.kind === "close-stream") streams.onClosed(effect.stream);
    return effects.flatMap((effect) => (effect.kind === "open-stream" ? [effect.node] : []));
  }).flat();
}

test("a member reaches each of 150 others once in half an hour", () => {
  expect(dialedAmong(150, false)).toEqual(Array.from({ length: 150 }, (_, n) => idOf(n + 1)));
});

test("a member takes a turn every two seconds while tombstones pile up, or among thousands", () => {
  expect([dialedAmong(150, true).length, dialedAmong(2000, false).length]).toEqual([900, 900]);
});
