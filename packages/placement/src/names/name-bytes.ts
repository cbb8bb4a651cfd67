/**
 * Encodes the names in a `NameTable` as bytes that sort in the same order as JavaScript strings. Each UTF-16 code unit
 * is encoded separately, in the way that UTF-8 encodes a character. Real UTF-8 would sort emoji differently, and would
 * give the same bytes to two names with different unpaired surrogates.
 *
 *   below 0x80    0xxxxxxx
 *   below 0x800   110xxxxx 10xxxxxx            for example, é (0xe9) is c3 a9
 *   otherwise     1110xxxx 10xxxxxx 10xxxxxx
 */
import { type Bytes, reserve } from "./page.js";

export function encodeName(name: string, to: Bytes): void {
  reserve(to, 3 * name.length);
  const { bytes } = to;
  let at = 0;
  for (let i = 0; i < name.length; i++) {
    const unit = name.charCodeAt(i);
    if (unit < 0x80) bytes[at++] = unit;
    else {
      if (unit < 0x800) bytes[at++] = 0xc0 | (unit >> 6);
      else {
        bytes[at++] = 0xe0 | (unit >> 12);
        bytes[at++] = 0x80 | ((unit >> 6) & 0x3f);
      }
      bytes[at++] = 0x80 | (unit & 0x3f);
    }
  }
  to.length = at;
}

export function decodeName({ bytes, length }: Bytes): string {
  const units: number[] = [];
  for (let at = 0; at < length;) {
    const lead = bytes[at++] ?? 0;
    if (lead < 0x80) {
      units.push(lead);
      continue;
    }
    let unit = lead & 0x1f;
    const continuationBytes = lead < 0xe0 ? 1 : 2;
    for (let i = 0; i < continuationBytes; i++) unit = (unit << 6) | ((bytes[at++] ?? 0) & 0x3f);
    units.push(unit);
  }
  return String.fromCharCode(...units);
}
