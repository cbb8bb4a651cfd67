/** All faults of a simulated cluster as plain data, so that a plan can be printed, reduced and run again. */

/** One direction between two nodes, by their indices. */
export type Direction = readonly [from: number, to: number];

/** What is stalled: the whole process, or only its main thread while membership's own thread continues. */
export type StallScope = "process" | "main";

/** What a stranger, a caller that is not a member, sends on a stream. None of it may have an effect. */
export type StrangerKind = "other-protocol" | "other-generation" | "other-cluster" | "noise" | "no-greeting";

export type Fault =
  /** A power loss: the process ends, and unsynced data is lost in part or completely. */
  | { readonly kind: "crash"; readonly node: number }
  /** The process announces its end and stops. */
  | { readonly kind: "leave"; readonly node: number }
  | { readonly kind: "restart"; readonly node: number }
  /** A copy of the present disk is saved. */
  | { readonly kind: "copy-disk"; readonly node: number }
  /** A power loss, after which the saved copy is restored: the node has forgotten everything since. */
  | { readonly kind: "restore-disk"; readonly node: number }
  /** The disk is lost. The node starts from a checkpoint, which is the saved copy of another node. */
  | { readonly kind: "lose-disk"; readonly node: number; readonly from: number }
  /** The disk is lost, and the node starts empty. */
  | { readonly kind: "empty-disk"; readonly node: number }
  /** A second machine starts with a copy of this disk and the same identity. */
  | { readonly kind: "twin"; readonly node: number }
  | { readonly kind: "end-twin"; readonly node: number }
  | { readonly kind: "fill-disk"; readonly node: number }
  | { readonly kind: "partition"; readonly cut: readonly Direction[] }
  | { readonly kind: "heal" }
  /** All packets of the node are held up for this time, and then arrive. */
  | { readonly kind: "clog"; readonly node: number; readonly forMs: number }
  | { readonly kind: "reset-streams"; readonly node: number }
  /** The node reads its streams at this rate; 0 removes the limit. */
  | { readonly kind: "read-slowly"; readonly node: number; readonly bytesPerMs: number }
  | { readonly kind: "stall"; readonly node: number; readonly forMs: number; readonly scope: StallScope }
  | { readonly kind: "step-clock"; readonly node: number; readonly byMs: number }
  | { readonly kind: "freeze-clock"; readonly node: number; readonly forMs: number }
  | { readonly kind: "stranger"; readonly node: number; readonly says: StrangerKind }
  /**
   * Whether the node greets like a newer release. Nodes with an even index use the next release, which the others understand;
   * the rest use one that is too new.
   */
  | { readonly kind: "speak-other-protocol"; readonly node: number; readonly isOn: boolean }
  /** The node receives a change from a member that it cannot apply. */
  | { readonly kind: "poison"; readonly node: number }
  | { readonly kind: "change-schema"; readonly node: number };

export interface TimedFault {
  readonly atMs: number;
  readonly fault: Fault;
}
