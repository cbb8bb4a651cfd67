/**
 * The buffer that the encoders of keys, values and changes share, so that they need not allocate one for each row. Its
 * content is valid only until the next encoding begins.
 */
import { ByteWriter } from "@patina/base";

export const scratch = new ByteWriter(4096);

/** Copies into Node's pool of small buffers. Allocating an array buffer per row would cost more than the encoding. */
export function copied(bytes: Uint8Array): Uint8Array {
  const copy = Buffer.allocUnsafe(bytes.length);
  copy.set(bytes);
  return copy;
}
