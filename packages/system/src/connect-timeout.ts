/**
 * Makes TCP connections work to distant hosts whose names resolve to several addresses. Node tries the addresses in
 * turn, and gives up on each but the last after 250 ms. That is less than a round trip between some continents, so this
 * file raises the timeout.
 */
import { getDefaultAutoSelectFamilyAttemptTimeout, setDefaultAutoSelectFamilyAttemptTimeout } from "node:net";

/**
 * The timeout is no higher than this, because an address that drops packets delays every new connection by this long.
 * The published client library uses the same value.
 */
const ATTEMPT_TIMEOUT_MS = 1000;

/**
 * Applies to all connections of the calling thread, including those of libraries. Every program and thread calls it
 * first.
 */
export function raiseConnectAttemptTimeout(): void {
  setDefaultAutoSelectFamilyAttemptTimeout(Math.max(ATTEMPT_TIMEOUT_MS, getDefaultAutoSelectFamilyAttemptTimeout()));
}
