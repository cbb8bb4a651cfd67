/** B2: queues stay within their limits, however slow a member is. */
import { testAgentConfig } from "@patina/replication";
import type { Machine } from "../machine/machine.ts";
import type { World } from "../world/world.ts";

const { gossip, peerWindowBytes } = testAgentConfig;
/** The largest change that a simulated client writes, with room for its header. */
const CHANGE_BYTES_MAX = 2048;
/** A frame may exceed the rest of the window by one change or by a member's list of held versions. */
const FRAME_BYTES_MAX = 16 << 10;

export function checkBounds({ history, streams }: World, { index, agent }: Machine): void {
  if (agent === undefined) return;
  const parkedMax = gossip.parkedBytesMax + CHANGE_BYTES_MAX;
  if (agent.parkedBytes > parkedMax)
    history.violated("B2", `node ${index} parks ${agent.parkedBytes} bytes of ${parkedMax}`);
  const unsentMax = peerWindowBytes + FRAME_BYTES_MAX;
  const unsent = streams.unreadBytesMax;
  if (unsent > unsentMax) history.violated("B2", `${unsent} bytes wait on one stream, of ${unsentMax}`);
}
