/**
 * Converts the effects of the replica (an agent's local copy of the data) into effects that the agent's host can carry
 * out. The replica addresses its messages (frames) to members, and `delivery` finds the connections for them.
 */
import type { AgentComponents } from "./agent-components.ts";
import type { AgentTimer, Effect } from "./protocol.ts";
import type { ReplicaEffect } from "./replica/replica-effect.ts";

/**
 * The timers that look for lost changes. An overloaded host slows them down, because a missing change is then far more
 * likely to be late than lost.
 */
const REPAIR_TIMERS = new Set<AgentTimer["kind"]>(["sync", "heads", "pull"]);

/** `onSynced` handles the event that the replica has caught up with a peer, and returns what to emit in its place. */
export function routeReplicaEffects(
  { delivery, replica }: AgentComponents,
  effects: readonly ReplicaEffect[],
  slowdown: number,
  onSynced: (event: Effect) => Effect[],
): Effect[] {
  // `sendFrame` uses this set to treat this step's frames for one peer and queue as one message.
  const begunMessages = new Set<string>();
  return effects.flatMap((effect): Effect[] => {
    switch (effect.kind) {
      case "frame":
        return delivery.sendFrame(effect.to, effect.frame, begunMessages);
      case "broadcast":
        return delivery.broadcast(effect.changes, effect.isUrgent, replica.isBusy);
      case "forward":
        return delivery.forward(effect.changes, effect.interval);
      case "announce-heads":
        return delivery.announceHeads(effect.heads);
      case "wake":
        return [REPAIR_TIMERS.has(effect.timer.kind) ? { ...effect, afterMs: effect.afterMs * slowdown } : effect];
      case "event":
        return effect.event.kind === "synced" ? onSynced(effect) : [effect];
      default:
        return [effect];
    }
  });
}
