/**
 * Splits a large buffer into slices and yields to the event loop between them, so that hashing or encrypting never blocks it
 * for long.
 */
import { Slices } from "@patina/system";

/** One or two milliseconds of MD5 or AES. */
const SLICE_BYTES = 2 ** 20;

export async function* yieldingSlices(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  const slices = new Slices();
  for (let at = 0; at < bytes.length; at += SLICE_BYTES) {
    if (at > 0) await slices.next();
    yield bytes.subarray(at, at + SLICE_BYTES);
  }
}
