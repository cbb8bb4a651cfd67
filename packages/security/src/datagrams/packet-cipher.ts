/**
 * Encrypts and decrypts the datagrams of membership gossip. A packet is a clear header, the content encrypted with
 * AES-256-GCM, and a tag that authenticates both.
 *
 * Each sender has its own key for each start of its process (_boot_), derived from the cluster's key by HKDF-SHA256
 * (RFC 5869). It uses its datagram counter as the nonce, so no two datagrams ever share a key and a nonce. With one
 * shared key and random nonces, a thousand nodes would reach NIST's limit (SP 800-38D §8.3) within days.
 */
import { createCipheriv, createDecipheriv, createSecretKey, hkdfSync, type KeyObject } from "node:crypto";
import { ByteWriter, type ClusterId, type NodeId } from "@patina/base";
import { HEADER_BYTES, TAG_BYTES } from "./packet.ts";

export function deriveSenderKey(clusterKey: Uint8Array, cluster: ClusterId, node: NodeId, boot: number): KeyObject {
  const { name, generation } = cluster;
  const info = new ByteWriter().text("swim").text(name).varint(generation).hex(node).u64(BigInt(boot)).view();
  return createSecretKey(Buffer.from(hkdfSync("sha256", clusterKey, "patina", info, 32)));
}

/** Returns the whole packet. */
export function encrypt(key: KeyObject, counter: number, header: Uint8Array, content: Uint8Array): Uint8Array {
  const cipher = createCipheriv("aes-256-gcm", key, nonceOf(counter), { authTagLength: TAG_BYTES });
  cipher.setAAD(header);
  return Buffer.concat([header, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
}

/** Returns the packet's content, or undefined if the packet was modified or made with another key. */
export function decrypt(key: KeyObject, counter: number, packet: Uint8Array): Uint8Array | undefined {
  const tagStart = packet.length - TAG_BYTES;
  const decipher = createDecipheriv("aes-256-gcm", key, nonceOf(counter), { authTagLength: TAG_BYTES });
  decipher.setAAD(packet.subarray(0, HEADER_BYTES));
  decipher.setAuthTag(packet.subarray(tagStart));
  const bytes = decipher.update(packet.subarray(HEADER_BYTES, tagStart));
  try {
    decipher.final();
  } catch {
    return undefined; // final() fails only if the tag is wrong.
  }
  return bytes;
}

/** 96 bits: 32 zero bits and the counter. */
function nonceOf(counter: number): Uint8Array {
  const nonce = Buffer.alloc(12);
  nonce.writeBigUInt64BE(BigInt(counter), 4);
  return nonce;
}
