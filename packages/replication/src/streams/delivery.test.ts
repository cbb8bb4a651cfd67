/** The order in which a peer receives frames. */
import { type ClusterId, Ranges, Rng } from "@patina/base";
import { decodeFrame, type Frame, PROTOCOL } from "@patina/gossip";
import { expect, test } from "vitest";
import { testAgentConfig } from "../config.ts";
import type { Effect } from "../protocol.ts";
import { Delivery } from "./delivery.ts";
import { PeerStreams } from "./peer-streams.ts";

const config = { ...testAgentConfig, peerWindowBytes: 2 << 10 };
const cluster: ClusterId = { name: "iad", generation: 1 };
const [self, peer] = ["1".padStart(32, "0"), "2".padStart(32, "0")];
const origin = "3".padStart(48, "0");

test("news about forgotten deletions stays behind the answers that were sent before it", () => {
  const streams = new PeerStreams({ nodeId: self, boot: 7, address: "a:1" }, cluster, config);
  const delivery = new Delivery(self, streams, config, new Rng(1));
  const [dial] = streams.connect(peer, "b:1");
  const stream = dial?.kind === "open-stream" ? dial.stream : "";
  streams.onOpened(stream, "out");
  streams.onHello(stream, { kind: "hello", protocol: PROTOCOL, cluster, node: peer });
  streams.onFlushed(stream, 1_000_000); // The greeting has left.
  streams.send(peer, "own", new Uint8Array(config.peerWindowBytes)); // In flight, so everything else waits.

  const frames: Frame[] = [
    { kind: "empty", empties: [{ origin, versions: Ranges.of(1, 4) }] },
    { kind: "repaired", isComplete: true },
    { kind: "horizon", stamp: 5n, applied: new Map() },
    { kind: "forgotten", heads: new Map([[origin, 9]]), copy: undefined },
  ];
  for (const frame of frames) expect(delivery.sendFrame(peer, frame)).toEqual([]);
  const sent: Effect[] = [];
  for (let bytes = config.peerWindowBytes; bytes > 0;) {
    const { effects } = streams.onFlushed(stream, bytes);
    sent.push(...effects);
    bytes = effects.reduce((sum, it) => sum + (it.kind === "send" ? it.bytes.length : 0), 0);
  }
  const kinds = sent.flatMap((it) => (it.kind === "send" ? decodeFrame(it.bytes, config.gossip).kind : []));
  expect(kinds).toEqual(["empty", "repaired", "horizon", "forgotten"]);
});
