/**
 * Seals (encrypts) the membership datagrams that this node sends, and opens (decrypts) those that it receives.
 *
 * A datagram's clear header has the sender's node id, its _boot_ (the start time of its process), the _epoch_ (the
 * number of the cluster key), and a counter. The first three determine the key. The boot and the counter reveal a
 * replay, which has an earlier boot than the sender's latest, or a counter that was already seen.
 *
 * Replayed datagrams are rejected as long as their sender is remembered. There are two exceptions, and the membership
 * protocol tolerates both:
 * - Just after this node starts, an old datagram may be accepted once. Membership orders records by boot and
 *   incarnation, so old records lose.
 * - A datagram that was captured on its way to another member may be accepted at any time, because a seal does not name
 *   the receiver. Membership counts a datagram as a sign of life only if it names this member or answers its ping.
 */
import type { KeyObject } from "node:crypto";
import { assert, type ClusterId, clusterTag, must, type NodeId } from "@patina/base";
import { acceptedKey, type Keyring } from "../keyring/keyring.ts";
import { decodePacketHeader, encodePacketHeader, PACKET_BYTES_MAX, type PacketHeader, SEAL_BYTES } from "./packet.ts";
import { type Sender, Senders } from "./senders.ts";
import { decrypt, deriveSenderKey, encrypt } from "./packet-cipher.ts";

/** Plain data, so that it can be passed to another thread. */
export interface SealerOptions {
  readonly cluster: ClusterId;
  readonly node: NodeId;
  readonly boot: number;
  readonly keyring: Keyring;
  /** A random initial counter, so that even two clones of a node that start in the same millisecond share no nonce. */
  readonly firstCounter: number;
  /**
   * How many senders are remembered. It must exceed the number of members, or replays of forgotten ones are accepted.
   */
  readonly sendersMax: number;
  /**
   * How far a sender's boot number (in Unix milliseconds) may be ahead of this clock, as in membership. Accepting a
   * number far in the future would make all later starts of that node look like replays.
   */
  readonly bootAheadMs: number;
}

export type DatagramRefusal =
  /** Not a sealed datagram: plaintext, random data or another version. */
  | "not-sealed"
  | "foreign-cluster"
  /** The keyring has no key with the number (epoch) that the header names. */
  | "unknown-epoch"
  /** The datagram was encrypted with a different key than its header names, or was modified in transit. */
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
  #sealingKey: KeyObject;
  #counter: number;
  #revoked: ReadonlySet<NodeId> = new Set();

  constructor(options: SealerOptions) {
    this.#options = options;
    this.#clusterTag = clusterTag(options.cluster);
    this.#senders = new Senders(options.sendersMax);
    this.#counter = options.firstCounter;
    this.#keyring = options.keyring;
    this.#sealingKey = this.#deriveSealingKey();
  }

  /** The number of remembered senders. */
  get senders(): number {
    return this.#senders.size;
  }

  /** From now on, seals with the primary key of this ring, and opens with any of its keys. */
  replaceKeys(keyring: Keyring): void {
    this.#keyring = keyring;
    this.#sealingKey = this.#deriveSealingKey();
    this.#senders.forgetKeys();
  }

  /**
   * Replaces the list of revoked nodes, whose datagrams are rejected. These nodes still have the cluster's key, so they
   * could get around this by claiming another node id.
   */
  setRevoked(nodes: readonly NodeId[]): void {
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
    return encrypt(this.#sealingKey, counter, header, bytes);
  }

  /** Returns the decrypted content, or the reason for rejecting the datagram. A rejected datagram changes no state. */
  open(packet: Uint8Array, wallMs: number): OpenResult {
    const header = decodePacketHeader(packet);
    if (header === undefined) return { refused: "not-sealed" };
    const { node, boot, counter, epoch } = header;
    const sender = this.#senders.get(node);
    const refused = this.#refusalWithoutKey(header, sender, wallMs);
    if (refused !== undefined) return { refused };
    const cachedKey = sender?.boot === boot ? sender.keys.get(epoch) : undefined;
    const key = cachedKey ?? this.#deriveKey(epoch, node, boot);
    if (key === undefined) return { refused: "unknown-epoch" };
    const bytes = decrypt(key, counter, packet);
    if (bytes === undefined) return { refused: "forged" };
    this.#senders.recordDatagram(node, boot, counter, epoch, key);
    return { bytes };
  }

  /** Checks that need no key, and are cheaper than decrypting. */
  #refusalWithoutKey(header: PacketHeader, sender: Sender | undefined, wallMs: number): DatagramRefusal | undefined {
    const { node, boot, counter } = header;
    const { node: self, boot: ownBoot, bootAheadMs } = this.#options;
    if (header.clusterTag !== this.#clusterTag) return "foreign-cluster";
    if (this.#revoked.has(node)) return "revoked";
    const latestPlausibleBoot = wallMs + bootAheadMs;
    if (boot > latestPlausibleBoot) return "boot-ahead";
    if (node === self && boot === ownBoot) return "reflected";

    // The remaining checks look for a replay, by comparing the datagram with what is remembered of its sender.
    if (sender === undefined) return undefined;
    const hasSenderRestarted = boot > sender.boot;
    if (hasSenderRestarted) return undefined;
    // Suppose that we accepted a boot of 13:00 while our clock was fast, and the clock has been corrected to 12:00.
    // That boot must be ignored, or the sender's restart at 12:05 would look like a replay.
    const isRememberedBootInFuture = sender.boot > latestPlausibleBoot;
    if (isRememberedBootInFuture) return undefined;
    if (boot < sender.boot) return "replayed";
    return sender.window.isFresh(counter) ? undefined : "replayed";
  }

  #deriveSealingKey(): KeyObject {
    const { node, boot } = this.#options;
    return must(this.#deriveKey(this.#keyring.primary, node, boot), "the keyring has its primary");
  }

  /** Derives the key for one start of a node. Undefined if the keyring has no cluster key of this epoch. */
  #deriveKey(epoch: number, node: NodeId, boot: number): KeyObject | undefined {
    const clusterKey = acceptedKey(this.#keyring, epoch);
    if (clusterKey === undefined) return undefined;
    return deriveSenderKey(clusterKey, this.#options.cluster, node, boot);
  }
}
