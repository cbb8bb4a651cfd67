/**
 * Opens and closes an agent's streams (its connections to other members) as members come and go. In a small cluster,
 * every member has a stream to every other. In a large cluster, an agent keeps streams to only some members, which
 * relay its changes to the rest. The methods return effects for the caller to carry out.
 */
import type { NodeId, Now } from "@patina/base";
import type { Member, MemberState } from "@patina/membership";
import type { AgentComponents } from "./agent-components.ts";
import { isSameProcess, isUp } from "./peer-selection.ts";
import type { Effect, StreamId } from "./protocol.ts";

export class StreamUpkeep {
  readonly #components: AgentComponents;
  #isStreamUpdateDue = false;

  constructor(components: AgentComponents) {
    this.#components = components;
  }

  onMemberChanged(member: Member, previous: MemberState | undefined): Effect[] {
    const { delivery, peers, streams } = this.#components;
    // If the same process was up before and is still up, it has at most switched between alive and suspect, which
    // affects no stream. Such switches are frequent in a large cluster, which therefore skips the update.
    const keepsSameStreams =
      delivery.isLargeCluster && isUp(member) && isSameProcess(peers.up().get(member.nodeId), member);
    peers.onMember(member);
    const effects: Effect[] = [];
    if (!isUp(member)) effects.push(...streams.disconnect(member.nodeId));
    // A dead member's return may mean that a network fault is over, so retry the other missing streams at once.
    if (previous === "dead" && isUp(member)) effects.push(...streams.redialAll());
    if (!keepsSameStreams) effects.push(...this.updateStreamsSoon());
    effects.push({ kind: "event", event: { kind: "member", member, previous } });
    return effects;
  }

  /** Updates the streams. A large cluster waits briefly, so that one update covers many members that join at once. */
  updateStreamsSoon(): Effect[] {
    const { config, peers } = this.#components;
    // Count the members instead of using `isLargeCluster`, which changes only when the streams are updated.
    if (peers.count <= config.gossip.directMembersMax) return this.updateStreams();
    if (this.#isStreamUpdateDue) return [];
    this.#isStreamUpdateDue = true;
    return [{ kind: "wake", afterMs: config.updateStreamsAfterMs, timer: { kind: "update-streams" } }];
  }

  /** Lets `delivery` choose the members that need a stream, and opens and closes streams to match. */
  updateStreams(): Effect[] {
    const { delivery, peers, replica } = this.#components;
    this.#isStreamUpdateDue = false;
    // A member is fit to pass changes on unless it is lagging or flapping.
    const effects = delivery.updateStreams(peers.up(), (node) => peers.isFit(node));
    replica.isLargeCluster = delivery.isLargeCluster;
    return effects;
  }

  /**
   * In a large cluster, opens a temporary stream to the next member that has no permanent stream, so that every pair of
   * members compares its data now and then. An overloaded host does this `slowdown` times less often.
   */
  rotateTemporaryStream(hasSynced: boolean, slowdown: number, now: Now): Effect[] {
    const { delivery, peers, rotatingSync } = this.#components;
    const keepsStreamTo = (node: NodeId): boolean => delivery.keepsStreamTo(node);
    // Until the agent has caught up (`hasSynced`), use no temporary streams: they close too soon for catching up.
    if (!delivery.isLargeCluster || !hasSynced) return rotatingSync.end(keepsStreamTo);
    return rotatingSync.rotateIfDue(peers.up(), keepsStreamTo, now, slowdown);
  }

  /** Handles a closed stream. `foundNoListener` means that the dial got TCP's ECONNREFUSED. */
  onClosed(stream: StreamId, foundNoListener?: boolean): Effect[] {
    const { streams, duplicatePeers, peers, reachability, replica } = this.#components;
    const { effects, node } = streams.onClosed(stream, foundNoListener);
    if (node === undefined) return effects;
    duplicatePeers.onClosed(stream, node);
    // The member may still be connected through another stream.
    if (streams.isReachable(node)) return effects;
    peers.onUnreachable(node);
    reachability.forgetPeer(node);
    replica.forgetPeer(node);
    return effects;
  }
}
