/**
 * Splits a large buffer into slices, and yields to the event loop between them. Hashing or encrypting a checkpoint
 * chunk of several megabytes in one step would delay the agent's requests.
 */
import { Slices } from "@patina/system";

/** MD5 or AES processes this much in one or two milliseconds. */
const SLICE_BYTES = 2 ** 20;

export async function* yieldingSlices(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  const slices = new Slices();
  for (let at = 0; at < bytes.length; at += SLICE_BYTES) {
    if (at > 0) await slices.yieldToRequests();
    yield bytes.subarray(at, at + SLICE_BYTES);
  }
}
