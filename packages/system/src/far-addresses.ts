/** Lets TCP reach a far host whose name has several addresses. */
import { getDefaultAutoSelectFamilyAttemptTimeout, setDefaultAutoSelectFamilyAttemptTimeout } from "node:net";

/**
 * Node aborts its attempt at every address but the last after 250 ms, which is less than a round trip between continents. An address that
 * swallows packets delays each new connection by this time, so it is no longer. The published client has the same number.
 */
const ADDRESS_WITHIN_MS = 1000;

/** Holds for all connections of this thread, also those of libraries. Each frame of a program or a thread calls it first. */
export function waitForFarAddresses(): void {
  setDefaultAutoSelectFamilyAttemptTimeout(Math.max(ADDRESS_WITHIN_MS, getDefaultAutoSelectFamilyAttemptTimeout()));
}
