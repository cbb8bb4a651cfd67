/**
 * Seals (encrypts) this node's datagrams and opens those of other nodes, with AES-256-GCM.
 *
 * Each sender has a separate key for each boot, derived from the cluster's key by HKDF-SHA256 (RFC 5869), and uses its datagram
 * counter as the nonce. So no two datagrams share key and nonce, however many are sent. With one shared key and random nonces,
 * a thousand nodes would reach NIST's limit (SP 800-38D §8.3) within days.
 *
 * A replayed datagram is refused as long as its sender is remembered. Two cases remain. Right after this node's own start, an
 * old datagram may be accepted once. And a datagram recorded on its way to another member may be accepted at any time, because
 * a seal proves the sender, not the receiver. Membership copes with both: it orders records by boot and incarnation, and
 * accepts as a sign of life only a datagram that names this member or answers its ping.
 */
import { createCipheriv, createDecipheriv, createSecretKey, hkdfSync, type KeyObject } from "node:crypto";
import { assert, ByteWriter, type ClusterId, clusterTag, must, type NodeId } from "@patina/base";
import { acceptedKey, type Keyring } from "../keyring/keyring.js";
import {
  decodePacketHeader,
  encodePacketHeader,
  HEADER_BYTES,
  PACKET_BYTES_MAX,
  type PacketHeader,
  SEAL_BYTES,
  TAG_BYTES,
} from "./packet.js";
import { type Sender, Senders } from "./senders.js";

/** Plain data, so that it can be passed to another thread. */
export interface SealerOptions {
  readonly cluster: ClusterId;
  readonly node: NodeId;
  readonly boot: number;
  readonly keyring: Keyring;
  /**
   * The first counter, drawn at random: so not even two copies of one node's disk, started in the same millisecond, share a
   * nonce.
   */
  readonly firstCounter: number;
  /** Senders remembered. Must exceed the number of members, because replays of forgotten senders are accepted. */
  readonly sendersMax: number;
  /**
   * How far a sender's boot number (Unix ms) may be ahead of our clock, as in membership. A much greater one would make all
   * later boots of that node look old.
   */
  readonly bootAheadMs: number;
}

export type DatagramRefusal =
  /** Not a sealed datagram: plaintext, random data or another version. */
  | "not-sealed"
  | "foreign-cluster"
  | "unknown-epoch"
  /** Sealed with another key than the header names, or changed on the way. */
  | "forged"
  /** Seen before, or too old to be remembered. */
  | "replayed"
  /** Our own datagram, sent back to us. */
  | "reflected"
  | "boot-ahead"
  | "revoked";

export type OpenResult = { readonly bytes: Uint8Array } | { readonly refused: DatagramRefusal };

export class Sealer {
  readonly #options: SealerOptions;
  readonly #clusterTag: number;
  readonly #senders: Senders;
  #keyring: Keyring;
  #own: KeyObject;
  #counter: number;
  #revoked: ReadonlySet<NodeId> = new Set();

  constructor(options: SealerOptions) {
    this.#options = options;
    this.#clusterTag = clusterTag(options.cluster);
    this.#senders = new Senders(options.sendersMax);
    this.#counter = options.firstCounter;
    this.#keyring = options.keyring;
    this.#own = this.#ownKey();
  }

  /** The number of remembered senders. */
  get senders(): number {
    return this.#senders.size;
  }

  /** From now on, seals with the primary key of this ring, and opens with any of its keys. */
  replaceKeys(keyring: Keyring): void {
    this.#keyring = keyring;
    this.#own = this.#ownKey();
    this.#senders.forgetKeys();
  }

  /** Refuses the datagrams of these nodes. They still have the cluster's key, with which they could claim another name. */
  shutOut(nodes: readonly NodeId[]): void {
    this.#revoked = new Set(nodes);
  }

  /** `bytes` and `SEAL_BYTES` together must not exceed `PACKET_BYTES_MAX`. */
  seal(bytes: Uint8Array): Uint8Array {
    assert(bytes.length + SEAL_BYTES <= PACKET_BYTES_MAX, "a datagram leaves room for its seal");
    const { node, boot } = this.#options;
    const counter = this.#counter++;
    const header = encodePacketHeader({
      epoch: this.#keyring.primary,
      clusterTag: this.#clusterTag,
      node,
      boot,
      counter,
    });
    const cipher = createCipheriv("aes-256-gcm", this.#own, nonceOf(counter), { authTagLength: TAG_BYTES });
    cipher.setAAD(header);
    return Buffer.concat([header, cipher.update(bytes), cipher.final(), cipher.getAuthTag()]);
  }

  /** Returns the content the first time, otherwise the reason for the refusal. A refused datagram leaves no trace. */
  open(packet: Uint8Array, wallMs: number): OpenResult {
    const header = decodePacketHeader(packet);
    if (header === undefined) return { refused: "not-sealed" };
    const { node, boot, counter, epoch } = header;
    const sender = this.#senders.get(node);
    const refused = this.#refusalWithoutKey(header, sender, wallMs);
    if (refused !== undefined) return { refused };
    const key = (sender?.boot === boot ? sender.keys.get(epoch) : undefined) ?? this.#keyOf(epoch, node, boot);
    if (key === undefined) return { refused: "unknown-epoch" };
    const bytes = decrypt(key, counter, packet);
    if (bytes === undefined) return { refused: "forged" };
    this.#senders.heard(node, boot, counter, epoch, key);
    return { bytes };
  }

  /** Checks that need no key, and are cheaper than decrypting. */
  #refusalWithoutKey(header: PacketHeader, sender: Sender | undefined, wallMs: number): DatagramRefusal | undefined {
    const { node, boot, counter } = header;
    const { node: self, boot: ownBoot, bootAheadMs } = this.#options;
    if (header.clusterTag !== this.#clusterTag) return "foreign-cluster";
    if (this.#revoked.has(node)) return "revoked";
    if (boot > wallMs + bootAheadMs) return "boot-ahead";
    if (node === self && boot === ownBoot) return "reflected";
    // A start that was accepted while this clock was ahead must not shut out the next one, whose number is lower.
    if (sender === undefined || boot > sender.boot || sender.boot > wallMs + bootAheadMs) return undefined;
    return boot < sender.boot || !sender.window.isFresh(counter) ? "replayed" : undefined;
  }

  #ownKey(): KeyObject {
    const { node, boot } = this.#options;
    return must(this.#keyOf(this.#keyring.primary, node, boot), "the keyring has its primary");
  }

  #keyOf(epoch: number, node: NodeId, boot: number): KeyObject | undefined {
    const clusterKey = acceptedKey(this.#keyring, epoch);
    if (clusterKey === undefined) return undefined;
    const { name, generation } = this.#options.cluster;
    const info = new ByteWriter().text("swim").text(name).varint(generation).hex(node).u64(BigInt(boot)).view();
    return createSecretKey(Buffer.from(hkdfSync("sha256", clusterKey, "patina", info, 32)));
  }
}

function decrypt(key: KeyObject, counter: number, packet: Uint8Array): Uint8Array | undefined {
  const end = packet.length - TAG_BYTES;
  const decipher = createDecipheriv("aes-256-gcm", key, nonceOf(counter), { authTagLength: TAG_BYTES });
  decipher.setAAD(packet.subarray(0, HEADER_BYTES));
  decipher.setAuthTag(packet.subarray(end));
  const bytes = decipher.update(packet.subarray(HEADER_BYTES, end));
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
