/**
 * Keeps an agent's memory use close to what it needs. On a host with plenty of memory, V8 lets the heap grow to four
 * times its live data before it collects garbage. An agent shares its host with the user's apps, so it makes V8 collect
 * sooner.
 */
import { setFlagsFromString } from "node:v8";

const GROWTH_PERCENT = 30;

/**
 * Limits the part of the heap that holds new objects to 48 MiB, where Node.js 26 would allow 96 MiB. V8 reads this flag
 * only when it starts, so whatever starts an agent must pass it to Node.js.
 */
export const YOUNG_HEAP_FLAG = "--max-semi-space-size=16";

export function limitHeapGrowth(): void {
  setFlagsFromString(`--heap-growing-percent=${GROWTH_PERCENT}`);
}
