/**
 * Decides whether to accept a connection between two agents, from the greeting (`hello` frame) in which the other end
 * names its protocol, cluster and node. For example, each restore from backup increases the cluster's generation
 * number. An agent that missed the restore greets with the old number, and is rejected.
 */
import { type ClusterId, type NodeId, sameCluster } from "@patina/base";
import { describeProtocol, type Frame, haveCommonVersion, PROTOCOL } from "@patina/gossip";
import type { StreamFault } from "../protocol.ts";

/** What is known about the other end of a stream. */
export interface GreetingState {
  readonly direction: "in" | "out";
  /** The node that was dialed, or that has greeted. */
  node: NodeId | undefined;
  /** The node that the transport has authenticated, if it can. */
  authenticatedNode: NodeId | undefined;
  /** A greeting has been accepted, so the stream can carry other frames. */
  isReady: boolean;
  /** The other end has greeted with this node's own id, as a cloned host would. The stream never becomes ready. */
  hasOwnNodeId: boolean;
}

export interface Refused {
  readonly code: StreamFault;
  readonly reason: string;
}

/** Returns the reason for rejecting the greeting, or undefined if it is acceptable. */
export function findGreetingFault(
  stream: GreetingState,
  hello: Extract<Frame, { kind: "hello" }>,
  ownNode: NodeId,
  ownCluster: ClusterId,
): Refused | undefined {
  const { name, generation } = hello.cluster;
  if (!haveCommonVersion(PROTOCOL, hello.protocol)) {
    const reason = `it speaks ${describeProtocol(hello.protocol)}, and this member ${describeProtocol(PROTOCOL)}`;
    return { code: "other-release", reason };
  }
  if (!sameCluster(hello.cluster, ownCluster)) {
    const code = name === ownCluster.name ? "other-generation" : "foreign-cluster";
    return { code, reason: `cluster ${name} generation ${generation} is not ours` };
  }
  if (stream.authenticatedNode !== undefined && stream.authenticatedNode !== hello.node) {
    return { code: "wrong-node", reason: "its certificate names another node" };
  }
  // No particular node is expected on a new incoming stream, or when dialling a seed address. There, a greeting with
  // our own id passes, so that two processes with the same id can find out which of them must stop writing.
  const expectsParticularNode = stream.node !== undefined;
  if (expectsParticularNode && hello.node === ownNode) {
    return { code: "own-node", reason: "this agent's own node id answers at another member's address" };
  }
  const hasGreetedBefore = stream.isReady || stream.hasOwnNodeId;
  if (hasGreetedBefore) return { code: "second-greeting", reason: "a second greeting" };
  const hasDialedSpecificNode = stream.direction === "out" && expectsParticularNode;
  if (hasDialedSpecificNode && stream.node !== hello.node) {
    return { code: "wrong-node", reason: "another node answers at this address" };
  }
  return undefined;
}
