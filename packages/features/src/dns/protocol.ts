/** The messages between the agent's main thread, which decides what each name means, and the DNS thread, which answers queries. */
import type { MessagePort } from "node:worker_threads";
import type { ErrorCode } from "@patina/base";
import type { LookupTurn } from "../host-names.js";
import type { Labels } from "./names.js";
import type { Query } from "./query.js";
import type { Places } from "./records.js";
import type { Bytes } from "./wire.js";
import type { DnsConfig } from "./zone.js";

export interface NameQuestion extends Pick<Query, "name" | "lowerName"> {
  readonly labels: Labels;
}

export type SentMeaning =
  | { readonly kind: "exists"; readonly app: string; readonly places: Places; readonly isConsulName: boolean }
  | { readonly kind: "absent" | "unknown" | "unsupported" };

export interface NameState {
  /** A `SentMeaning` as JSON. It is left out if it has not changed. */
  readonly meaning?: string | undefined;
  /** If false, the name's app has changed since, and the next query has to ask the main thread. */
  readonly isCurrent: boolean;
}

export type ToDnsThread =
  | {
      readonly kind: "names";
      /** By key. Null drops the name. */
      readonly states: ReadonlyMap<Bytes, NameState | null>;
      /** For each name that was asked, its key. Null if it could not be read. */
      readonly answers: readonly (readonly [name: Bytes, key: Bytes | null])[];
    }
  | { readonly kind: "heartbeat" }
  /** Without addresses, the lookup has failed. */
  | { readonly kind: "addresses"; readonly id: number; readonly addresses: readonly string[] | undefined };

export type ToMainThread =
  | { readonly kind: "question"; readonly question: NameQuestion }
  /** Clients still ask for these keys. */
  | { readonly kind: "in-use"; readonly keys: readonly Bytes[] }
  | { readonly kind: "heartbeat-wanted" }
  | { readonly kind: "lookup"; readonly id: number; readonly host: string; readonly turn: LookupTurn };

export interface DnsThreadData {
  readonly address: string;
  readonly config: DnsConfig;
  readonly port: MessagePort;
  /** One cell each, in shared memory, so that a switch and a scrape need no round trip. */
  readonly isOff: Int32Array;
  readonly leftOut: BigUint64Array;
}

/** What the thread reports about itself. */
export type DnsThreadEvent =
  | { readonly kind: "listening" }
  | {
      readonly kind: "cannot-listen";
      readonly code: ErrorCode;
      readonly message: string;
      readonly hint: string | undefined;
    }
  | { readonly kind: "fault"; readonly message: string };

/** A name's key is normally its lower-case form. This is the key of a name whose case matters. No name begins with that byte. */
export function exactKey(name: Bytes): Bytes {
  return `\xff${name}`;
}
