/**
 * Counts the queries for a name, so that each reply starts with another machine. Every query type has its own counter
 * for each transport. Clients query A and AAAA in pairs, and retry over TCP after truncation, so a shared counter would
 * keep skipping the same machines.
 */
import type { RecordSelector } from "./answers.js";
import type { Transport } from "./reply.js";
import { TYPE } from "./wire.js";

/** The query types whose replies list machines. */
export const ROTATED_TYPES: readonly number[] = [TYPE.A, TYPE.AAAA, TYPE.SRV, TYPE.ANY];

/** Advances one of a name's `counters`: four for UDP and then four for TCP, in the order of `ROTATED_TYPES`. */
export function nextTurn(counters: number[], typeIndex: number, transport: Transport, answers: RecordSelector): number {
  const counterIndex = transport === "datagram" ? typeIndex : ROTATED_TYPES.length + typeIndex;
  const turn = counters[counterIndex] ?? answers.firstTurn(); // A new counter starts at a random number.
  counters[counterIndex] = turn + 1;
  return turn;
}
