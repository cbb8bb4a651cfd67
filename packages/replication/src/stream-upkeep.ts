/**
 * Opens and closes an agent's streams (its connections to other members) as members come and go. In a small cluster,
 * every member has a stream to every other. In a large cluster (`isRelayed`), `delivery` chooses some members, which
 * pass changes on to the rest. The methods do no I/O, and return the effects that the caller must carry out.
 */
import type { NodeId, Now } from "@patina/base";
import type { Member, MemberState } from "@patina/membership";
import type { AgentComponents } from "./agent-components.js";
import { isSameProcess, isUp } from "./peer-selection.js";
import type { Effect, StreamId } from "./protocol.js";

export class StreamUpkeep {
  readonly #components: AgentComponents;
  #isStreamUpdateDue = false;

  constructor(components: AgentComponents) {
    this.#components = components;
  }

  onMemberChanged(member: Member, previous: MemberState | undefined): Effect[] {
    const { delivery, peers, streams } = this.#components;
    // A switch between alive and suspect affects no stream. It happens often in a large cluster, so skip the update.
    const keepsSameStreams = delivery.isRelayed && isUp(member) && isSameProcess(peers.up().get(member.nodeId), member);
    peers.onMember(member);
    const effects: Effect[] = [];
    if (!isUp(member)) effects.push(...streams.disconnect(member.nodeId));
    // If a dead member is back, the network path to other members may be working again too.
    if (previous === "dead" && isUp(member)) effects.push(...streams.redialAll());
    if (!keepsSameStreams) effects.push(...this.updateStreamsSoon());
    effects.push({ kind: "event", event: { kind: "member", member, previous } });
    return effects;
  }

  /** Updates the streams. A large cluster waits briefly, so that one update covers many members that join at once. */
  updateStreamsSoon(): Effect[] {
    const { config, peers } = this.#components;
    // The members are counted here, because `isRelayed` still reflects the previous update.
    if (peers.count <= config.gossip.directMembersMax) return this.updateStreams();
    if (this.#isStreamUpdateDue) return [];
    this.#isStreamUpdateDue = true;
    return [{ kind: "wake", afterMs: config.updateStreamsAfterMs, timer: { kind: "update-streams" } }];
  }

  updateStreams(): Effect[] {
    const { delivery, peers, replica } = this.#components;
    this.#isStreamUpdateDue = false;
    // A member is fit to pass changes on unless it is lagging or flapping.
    const effects = delivery.updateStreams(peers.up(), (node) => peers.isFit(node));
    replica.isRelayed = delivery.isRelayed;
    return effects;
  }

  /**
   * In a large cluster, opens a temporary stream to the next member that has no permanent one, so that every pair of
   * members compares its data now and then. `slowdown` is the factor by which an overloaded host does this less often.
   */
  rotateTemporaryStream(hasSynced: boolean, slowdown: number, now: Now): Effect[] {
    const { delivery, peers, rotatingSync } = this.#components;
    const keepsStreamTo = (node: NodeId): boolean => delivery.keepsStreamTo(node);
    // An agent that still has to catch up skips this, because these streams are too short-lived for catching up.
    if (!delivery.isRelayed || !hasSynced) return rotatingSync.end(keepsStreamTo);
    return rotatingSync.next(peers.up(), keepsStreamTo, now, slowdown);
  }

  onClosed(stream: StreamId, isRefused?: boolean): Effect[] {
    const { streams, duplicatePeers, peers, reachability, replica } = this.#components;
    const { effects, node } = streams.onClosed(stream, isRefused);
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
