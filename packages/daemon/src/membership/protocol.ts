/**
 * The messages between an agent's main thread and its membership thread, which detects failed members with UDP probes.
 * They are sent with `postMessage`, so they may contain only values that survive a structured clone.
 */
import type { AgentEvent, MemberInput, RefusedInput } from "@patina/replication";
import type { ClusterId, NodeId } from "@patina/base";
import type { Member, MembershipConfig, MembershipOptions } from "@patina/membership";
import type { Keyring, SealerOptions } from "@patina/security";
import type { WatchdogConfig } from "./watchdog.ts";

/** The settings that the membership thread receives when it starts. */
export interface MembershipThreadData {
  readonly cluster: ClusterId;
  readonly self: MembershipOptions["self"];
  readonly seeds: readonly string[];
  /** The members that this agent knew when it last ran. */
  readonly remembered: readonly Member[];
  readonly areRememberedCurrent?: boolean;
  readonly config: MembershipConfig;
  /** Where the socket listens. */
  readonly address: string;
  /** The keys for encrypting datagrams. Undefined if the cluster uses plaintext. */
  readonly seal: SealerOptions | undefined;
  readonly randomSeed: number;
  readonly watchdog: WatchdogConfig;
  /** The shared memory of `BlackBox`, in which the main thread records its activity for the watchdog. */
  readonly blackBox: SharedArrayBuffer;
  /** The shared memory of `NoticeBoard`, for updates that are too frequent for messages. */
  readonly noticeBoard: SharedArrayBuffer;
  /** The directory into which the watchdog writes its report if the main thread is blocked. */
  readonly recordDir: string;
}

export type ToMembership =
  /** This member's host has refused a TCP connection. */
  | { readonly kind: "unreachable"; readonly node: NodeId }
  /** Contact this address, at which a member may be listening. */
  | { readonly kind: "call"; readonly address: string }
  /** Probe these suspected or dead members again. */
  | { readonly kind: "recheck"; readonly nodes: readonly NodeId[] }
  /** Use these keys from now on. */
  | { readonly kind: "keys"; readonly keyring: Keyring }
  | { readonly kind: "revoked"; readonly nodes: readonly NodeId[] }
  | { readonly kind: "round-trips" }
  /** Leave the cluster, close the socket, and exit. */
  | { readonly kind: "leave" };

export type FromMembership =
  | { readonly kind: "ready" }
  | {
      readonly kind: "cannot-listen";
      readonly code: string;
      readonly message: string;
      readonly hint: string | undefined;
    }
  /** Inputs for the agent, in order. */
  | { readonly kind: "inputs"; readonly inputs: readonly (MemberInput | RefusedInput)[] }
  /** The cluster has seen a later start of this node, and ignores this process. */
  | { readonly kind: "event"; readonly event: Extract<AgentEvent, { kind: "outlived" }> }
  | ({ readonly kind: "status" } & PostedStatus)
  | { readonly kind: "round-trips"; readonly byNode: ReadonlyMap<NodeId, number> }
  | { readonly kind: "left" };

/** The part of the status that is sent as a message whenever it changes. The byte counts are in shared memory. */
export type PostedStatus = Omit<MembershipStatus, "sentBytes" | "receivedBytes">;

export interface MembershipStatus {
  readonly self: Member;
  /** How strongly this node suspects that it is itself the cause of failed probes. 0 is the best score. */
  readonly localHealth: number;
  readonly sentBytes: number;
  readonly receivedBytes: number;
  /** Seeds that have not answered since the start. */
  readonly silentSeeds: readonly string[];
  /** Members that count as running, although no datagrams are arriving from them. */
  readonly unheard: readonly NodeId[];
}
