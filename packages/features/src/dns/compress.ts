/**
 * Name compression (RFC 1035, 4.1.4), which `dns-packet` reads but does not write. A record's name becomes a pointer if the
 * message has that name already. Targets of SRV records must stay whole (RFC 2782), but pointers may lead to them.
 */
const HEADER_BYTES = 12;
const QUESTION_COUNT_AT = 4;
/** Type and class. */
const QUESTION_TAIL_BYTES = 4;
/** Type, class, time to live, and the data's length in the last two. */
const RECORD_HEAD_BYTES = 10;
const SRV = 33;
/** Priority, weight and port precede it. */
const SRV_TARGET_AT = RECORD_HEAD_BYTES + 6;
const POINTER = 0xc000;
const POINTER_BYTES = 2;
const OFFSET_MAX = 0x3fff;

/** `message` is well formed and has no pointers. */
export function compressNames(message: Buffer): Buffer {
  const out = Buffer.alloc(message.length);
  const offsets = new Map<string, number>();
  const note = (name: string, offset: number): void => {
    if (name.length > POINTER_BYTES && offset <= OFFSET_MAX) offsets.set(name, offset);
  };
  let written = message.copy(out, 0, 0, HEADER_BYTES);
  let questions = message.readUInt16BE(QUESTION_COUNT_AT);
  for (let at = HEADER_BYTES; at < message.length; questions--) {
    const name = nameAt(message, at);
    const known = offsets.get(name);
    if (known === undefined) {
      note(name, written);
      written += out.write(name, written, "latin1");
    } else written = out.writeUInt16BE(POINTER | known, written);
    at += name.length;
    const isRecord = questions <= 0;
    if (isRecord && message.readUInt16BE(at) === SRV)
      note(nameAt(message, at + SRV_TARGET_AT), written + SRV_TARGET_AT);
    const rest = isRecord ? RECORD_HEAD_BYTES + message.readUInt16BE(at + RECORD_HEAD_BYTES - 2) : QUESTION_TAIL_BYTES;
    written += message.copy(out, written, at, at + rest);
    at += rest;
  }
  return out.subarray(0, written);
}

/** The name as it is encoded, one character for each byte. */
function nameAt(message: Buffer, start: number): string {
  let end = start;
  while (message.readUInt8(end) !== 0) end += 1 + message.readUInt8(end);
  return message.toString("latin1", start, end + 1);
}
