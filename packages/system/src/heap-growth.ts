/** Keeps an agent's memory near what it needs. */
import { setFlagsFromString } from "node:v8";

/** On a host with much memory, V8 lets the heap grow to four times its live data before it collects. An agent shares its host with the machines. */
const GROWTH_PERCENT = 30;

export function limitHeapGrowth(): void {
  setFlagsFromString(`--heap-growing-percent=${GROWTH_PERCENT}`);
}
