/**
 * Encodes and decodes the header of the sealed (encrypted) UDP datagrams that carry membership gossip. The format is:
 *
 *   magic u8 · version u8 · key epoch u32 · cluster tag u32 · node 16 bytes · boot u64 · counter u64  (42 bytes, clear)
 *   ciphertext · tag 16 bytes                                               (AES-256-GCM, with the header as its AAD)
 *
 * The receiver derives the decryption key from the header. The header is not encrypted, but reveals no more than the
 * datagram's IP addresses do.
 */
import { ByteReader, ByteWriter, type NodeId, NODE_ID_LENGTH } from "@patina/base";

const MAGIC = 0xb8;
const VERSION = 1;
export const HEADER_BYTES = 42;
export const TAG_BYTES = 16;
/** The bytes that sealing adds to a datagram. */
export const SEAL_BYTES = HEADER_BYTES + TAG_BYTES;
/** The largest sealed datagram that can cross any network path without IP fragmentation. */
export const PACKET_BYTES_MAX = 1200;

export interface PacketHeader {
  /** The number of the cluster key in the keyring. */
  readonly epoch: number;
  /** A hash that identifies the cluster, so that another cluster's datagrams are rejected without decrypting them. */
  readonly clusterTag: number;
  readonly node: NodeId;
  /** Identifies the current start of the sender's process. */
  readonly boot: number;
  /** Increases with each datagram. It serves as the nonce, and reveals replays. */
  readonly counter: number;
}

export function encodePacketHeader({ epoch, clusterTag, node, boot, counter }: PacketHeader): Uint8Array {
  const writer = new ByteWriter(HEADER_BYTES).u8(MAGIC).u8(VERSION).u32(epoch).u32(clusterTag);
  return writer.hex(node).u64(BigInt(boot)).u64(BigInt(counter)).done();
}

/** Undefined for anything but a sealed datagram of this version. */
export function decodePacketHeader(packet: Uint8Array): PacketHeader | undefined {
  if (packet.length < SEAL_BYTES || packet.length > PACKET_BYTES_MAX) return undefined;
  const reader = new ByteReader(packet);
  if (reader.u8() !== MAGIC || reader.u8() !== VERSION) return undefined;
  const epoch = reader.u32();
  const clusterTag = reader.u32();
  const node = reader.hex(NODE_ID_LENGTH);
  const boot = Number(reader.u64());
  const counter = Number(reader.u64());
  if (!Number.isSafeInteger(boot) || !Number.isSafeInteger(counter)) return undefined;
  return { epoch, clusterTag, node, boot, counter };
}
