/**
 * Encodes and decodes UTF-8 for the binary formats in `bytes.ts`. It uses the platform's `TextEncoder`, which is ten
 * times as fast on row data as an encoder written in JavaScript. The class has no side effects and exists on every
 * platform, but must be declared here because this package is compiled without platform types. Lone surrogates and
 * malformed bytes become U+FFFD, so no input causes an error.
 */
declare class TextEncoder {
  encodeInto(text: string, into: Uint8Array): { readonly written: number };
}
declare class TextDecoder {
  constructor(label: string, options: { readonly ignoreBOM: boolean });
  decode(bytes: Uint8Array): string;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** The greatest number of bytes per UTF-16 unit. */
export const UTF8_UNIT_BYTES_MAX = 3;
/** Up to this length, copying ASCII text in a loop is faster than calling the encoder. */
const SHORT_TEXT_LENGTH = 36;

/**
 * Writes `text` at `offset`, and returns the number of bytes written. There must be room for `UTF8_UNIT_BYTES_MAX`
 * bytes per UTF-16 unit.
 */
export function utf8Write(text: string, into: Uint8Array, offset: number): number {
  if (text.length <= SHORT_TEXT_LENGTH && writeAscii(text, into, offset)) return text.length;
  return encoder.encodeInto(text, into.subarray(offset)).written;
}

export function utf8Read(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** Returns false if the text is not all ASCII. */
function writeAscii(text: string, into: Uint8Array, offset: number): boolean {
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code >= 0x80) return false;
    into[offset + i] = code;
  }
  return true;
}
