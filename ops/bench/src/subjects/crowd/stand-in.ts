/** One imitated member, as far as a real agent meets it: a certificate, sealed datagrams and streams, but no database. */
import { once } from "node:events";
import { createServer } from "node:net";
import type { ClusterId, NodeId } from "@patina/base";
import { Datagrams, Streams, timeHeaderOf } from "@patina/daemon";
import { decodeFrame, defaultGossipConfig, encodeFrame, type Frame, PROTOCOL } from "@patina/gossip";
import {
  decodeDatagram,
  defaultMembershipConfig,
  encodeHeader,
  encodeMessage,
  type Member,
  type Message,
} from "@patina/membership";
import { type Credentials, type Keyring, MemberTls } from "@patina/security";
import { newCounter, parseAddress, systemNow } from "@patina/system";

export interface StandInOptions {
  readonly cluster: ClusterId;
  readonly address: string;
  readonly node: NodeId;
  readonly keyring: Keyring;
  /** Takes 20 ms, so it waits for the first stream. The agent never dials most members. */
  readonly credentials: () => Promise<Credentials>;
  /** The real agent. */
  readonly agent: { readonly node: NodeId; readonly address: string };
  readonly onFrame: (standIn: StandIn, frame: Frame) => void;
}

export class StandIn {
  readonly member: Member;
  readonly #options: StandInOptions;
  readonly #open = new Set<string>();
  #datagrams: Datagrams | undefined;
  #streams: Streams | undefined;
  #opening: Promise<void> | undefined;
  readonly #doorbell = createServer((socket) => {
    socket.destroy();
    this.#opening ??= this.#openStreams();
  });
  #dials = 0;
  /** The last hash of the agent's roster. Repeating it says that both agree. */
  #rosterHash = 0;
  /** Bytes of frames, in both directions. */
  bytes = 0;

  constructor(options: StandInOptions) {
    const { address, node: nodeId } = options;
    this.#options = options;
    this.member = { nodeId, boot: systemNow().wallMs, incarnation: 0, state: "alive", address, meta: { api: "" } };
  }

  get isConnected(): boolean {
    return this.#open.size > 0;
  }

  async start(): Promise<void> {
    const { cluster, address, keyring } = this.#options;
    const { nodeId: node, boot } = this.member;
    const { bootAheadMs } = defaultMembershipConfig;
    const seal = {
      cluster,
      node,
      boot,
      keyring,
      firstCounter: newCounter(),
      sendersMax: 1,
      bootAheadMs,
    };
    const onDatagram = (_from: string, bytes: Uint8Array): void => this.#onDatagram(bytes);
    this.#datagrams = await Datagrams.open(address, { onDatagram, onRefused: () => undefined }, seal);
    const { host, port } = parseAddress(address);
    await once(this.#doorbell.listen(port, host), "listening");
  }

  /** The agent's first connection is reset, and it dials again. */
  async #openStreams(): Promise<void> {
    const credentials = await this.#options.credentials();
    await once(this.#doorbell.close(), "close");
    const events = {
      onOpened: (stream: string) => this.#greet(stream),
      onFrame: (_stream: string, bytes: Uint8Array) => this.#onFrame(bytes),
      onFlushed: () => undefined,
      onClosed: (stream: string) => this.#onClosed(stream),
      onRefused: () => undefined,
      tellTime: () => {
        const { wallMs, monotonicMs } = systemNow();
        const offsetMs = wallMs - monotonicMs;
        return timeHeaderOf(this.member.nodeId, { clockOffsetMs: offsetMs, trustedOffsetMs: offsetMs });
      },
    };
    this.#streams = await Streams.open(this.member.address, events, new MemberTls(credentials, []));
  }

  async stop(): Promise<void> {
    await this.#opening;
    this.#doorbell.close();
    await Promise.all([this.#datagrams?.close(), this.#streams?.stop()]);
  }

  /** Opens a stream to the agent, as a member does that keeps one to it. */
  dial(): void {
    const { node, address } = this.#options.agent;
    this.#streams?.dial(`out-${++this.#dials}`, node, address);
  }

  send(frame: Frame): void {
    const [stream] = this.#open;
    if (stream === undefined) return;
    const bytes = encodeFrame(frame);
    this.bytes += bytes.length;
    this.#streams?.send(stream, bytes);
  }

  tell(messages: readonly Message[]): void {
    const { cluster, agent } = this.#options;
    const parts = [encodeHeader(cluster, this.member), ...messages.map(encodeMessage)];
    this.#datagrams?.send(agent.address, Buffer.concat(parts));
  }

  ping(seq: number): void {
    this.tell([{ kind: "ping", seq, target: this.#options.agent.node, rosterHash: this.#rosterHash }]);
  }

  #onDatagram(bytes: Uint8Array): void {
    const datagram = decodeDatagram(bytes, this.#options.cluster, defaultMembershipConfig);
    if (datagram === "foreign-cluster") return;
    for (const message of datagram.messages) {
      if (message.kind !== "ping") continue;
      this.#rosterHash = message.rosterHash;
      this.tell([{ kind: "ack", seq: message.seq, rosterHash: message.rosterHash, lagMs: 0 }]);
    }
  }

  #greet(stream: string): void {
    const { cluster } = this.#options;
    const { nodeId: node, boot, address } = this.member;
    this.#streams?.send(stream, encodeFrame({ kind: "hello", protocol: PROTOCOL, cluster, node }));
    this.#streams?.send(stream, encodeFrame({ kind: "start", boot, address }));
    this.#open.add(stream);
  }

  #onClosed(stream: string): void {
    this.#open.delete(stream);
  }

  #onFrame(bytes: Uint8Array): void {
    this.bytes += bytes.length;
    const frame = decodeFrame(bytes, defaultGossipConfig);
    if (frame.kind !== "unknown") this.#options.onFrame(this, frame);
  }
}
