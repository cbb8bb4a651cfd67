/**
 * The output of the membership protocol. The protocol does no I/O, so `Membership.handle` returns a list of effects,
 * which its driver (the daemon or the simulator) carries out. For example, the effect `wake` asks the driver to wait
 * for `afterMs`, and then to pass `timer` back as an input.
 */
import type { NodeId } from "@patina/base";
import type { Member, MemberState } from "./member.ts";

export type PeriodicTask = "probe" | "gossip" | "join" | "reconnect" | "reap";

/** `atMs` is when the timer is due on the monotonic clock. A timer that fires much later reveals a process stall. */
export type MembershipTimer =
  | { readonly kind: PeriodicTask; readonly atMs: number }
  /** The timeout of the ping numbered `seq`, which this node sent for itself (`direct`) or for another (`relay`). */
  | { readonly kind: "direct" | "relay"; readonly atMs: number; readonly seq: number }
  /** The next step of the inquiry about `node`, whose direct ping has the number `seq`. */
  | { readonly kind: "inquiry"; readonly atMs: number; readonly node: NodeId; readonly seq: number }
  | { readonly kind: "suspicion"; readonly atMs: number; readonly node: NodeId };

export type RefusedReason = "foreign-cluster" | "malformed" | "oversized" | "misdirected" | "implausible";

export type MembershipEffect =
  | { readonly kind: "datagram"; readonly to: string; readonly bytes: Uint8Array }
  | { readonly kind: "wake"; readonly afterMs: number; readonly timer: MembershipTimer }
  /** A member is new, in which case it has no `previous` state, or its record has changed. */
  | { readonly kind: "member"; readonly member: Member; readonly previous: MemberState | undefined }
  /** The record of a dead or departed node has expired or was dropped for space, so `members()` no longer lists it. */
  | { readonly kind: "forgotten"; readonly node: NodeId }
  /** Whether the member may be given work for others, such as relaying. Members are fit until reported otherwise. */
  | { readonly kind: "fitness"; readonly node: NodeId; readonly isFit: boolean }
  /**
   * Neither this node nor a helper can reach a suspected or rechecked member. For a suspect, a report without
   * `isConfirmed` follows once it is heard from or its record changes.
   */
  | { readonly kind: "silence"; readonly node: NodeId; readonly isConfirmed: boolean }
  /** This host's load has changed. Intervals of periodic work should be multiplied by `factor`, which is normally 1. */
  | { readonly kind: "slowdown"; readonly factor: number }
  | { readonly kind: "refused"; readonly from: string; readonly reason: RefusedReason }
  /**
   * The other members are ignoring this process, because they know of a later start of this node that has since died or
   * left. This happens when a node starts from an old copy of its disk with a clock that was set back. The driver must
   * restart the process with a boot number above `boot`.
   */
  | { readonly kind: "outlived"; readonly boot: number };
