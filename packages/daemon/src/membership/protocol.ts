/** Messages between the main thread and the membership thread. Each survives a structured clone. */
import type { AgentEvent, MemberInput, RefusedInput } from "@patina/replication";
import type { ClusterId, NodeId } from "@patina/base";
import type { Member, MembershipConfig, MembershipOptions } from "@patina/membership";
import type { Keyring, SealerOptions } from "@patina/security";
import type { WatchdogConfig } from "./watchdog.js";

export interface MembershipThreadData {
  readonly cluster: ClusterId;
  readonly self: MembershipOptions["self"];
  readonly seeds: readonly string[];
  readonly remembered: readonly Member[];
  readonly config: MembershipConfig;
  /** Where the socket listens. */
  readonly address: string;
  /** The keys for sealing datagrams; undefined for plaintext. */
  readonly seal: SealerOptions | undefined;
  readonly randomSeed: number;
  readonly watchdog: WatchdogConfig;
  /** The main thread's black box, in shared memory. */
  readonly blackBox: SharedArrayBuffer;
  readonly noticeBoard: SharedArrayBuffer;
  /** The directory for records of a blocked main thread. */
  readonly recordDir: string;
}

export type ToMembership =
  | { readonly kind: "unreachable"; readonly node: NodeId }
  | { readonly kind: "call"; readonly address: string }
  /** Use these keys from now on. */
  | { readonly kind: "keys"; readonly keyring: Keyring }
  | { readonly kind: "revoked"; readonly nodes: readonly NodeId[] }
  | { readonly kind: "round-trips" }
  /** Leave the cluster, close the socket, and end. */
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
  | { readonly kind: "event"; readonly event: Extract<AgentEvent, { kind: "outlived" }> }
  | ({ readonly kind: "status" } & ToldStatus)
  | { readonly kind: "round-trips"; readonly byNode: ReadonlyMap<NodeId, number> }
  | { readonly kind: "left" };

/** Sent when it has changed. */
export type ToldStatus = Omit<MembershipStatus, "sentBytes" | "receivedBytes">;

export interface MembershipStatus {
  readonly self: Member;
  readonly localHealth: number;
  readonly sentBytes: number;
  readonly receivedBytes: number;
  /** Seeds that have not answered since the start. */
  readonly silentSeeds: readonly string[];
  /** Present members whose datagrams do not arrive. */
  readonly unheard: readonly NodeId[];
}
