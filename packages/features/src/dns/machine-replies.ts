/** Answers a DNS query for an app that exists, with the address records or SRV records of its machines. */
import { RecordSelector } from "./answers.js";
import type { Query } from "./query.js";
import type { Records } from "./records.js";
import { answersAt, CODE, type Reply, roomFor, type Transport } from "./reply.js";
import { nextTurn, ROTATED_TYPES as TYPES_WITH_RECORDS } from "./rotation.js";
import { TYPE } from "./wire.js";
import type { Zone } from "./zone.js";

export interface ExistingName {
  readonly kind: "exists";
  readonly records: Records;
  readonly zone: Zone;
}

/** Returned instead of a reply if the query has to wait. It calls `retry` once the query can be answered. */
type Wait = (retry: () => void) => void;

export class MachineReplies {
  /** Chooses the records that fit into one response. */
  readonly #answers: RecordSelector;
  readonly #nowMs: () => number;

  /** `onLeftOut` reports how many machines did not fit. */
  constructor(recordsMax: number, onLeftOut: (machines: number) => void, nowMs: () => number) {
    this.#answers = new RecordSelector(recordsMax, onLeftOut);
    this.#nowMs = nowMs;
  }

  /** `rotationCounters` count the name's queries by type and transport, so each reply starts with another machine. */
  reply(
    query: Query,
    { transport, client }: { readonly transport: Transport; readonly client: string },
    { records, zone }: ExistingName,
    rotationCounters: number[],
  ): Reply | Wait {
    const typeIndex = TYPES_WITH_RECORDS.indexOf(query.type);
    if (typeIndex < 0) return zone.negativeReply(query, CODE.NOERROR);

    // A machine that was registered with a host name has no address until that name has been looked up.
    const { pendingHostLookups } = records;
    if (pendingHostLookups !== undefined) return (retry) => void pendingHostLookups.then(() => retry());
    records.refreshHostAddresses(this.#nowMs); // Picks up new lookup results.

    const turn = nextTurn(rotationCounters, typeIndex, transport, this.#answers);
    const layout = { turn, offset: answersAt(query), room: roomFor(query, transport) };
    if (query.type === TYPE.SRV) {
      const services = records.services();
      if (services.count > 0) return this.#answers.services(services, client, layout);
    } else {
      const addresses = records.addresses(query.type);
      if (addresses.count > 0) return this.#answers.addresses(addresses, layout);
      // The host name lookups have failed. An empty response would wrongly claim that the machines have no address.
      if (records.isUnresolved) return { code: CODE.SERVFAIL };
    }
    return zone.negativeReply(query, CODE.NOERROR);
  }
}
