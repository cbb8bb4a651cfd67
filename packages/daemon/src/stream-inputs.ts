/** Turns everything that happens on _streams_, the TCP connections between members, into inputs for replication. */
import type { MemberTls } from "@patina/security";
import type { AgentDriverOptions } from "./driver-options.ts";
import { type StreamEvents, Streams } from "./io/streams.ts";
import type { StepRunner } from "./step-runner.ts";

/** Starts listening at the gossip address. */
export async function openStreams(
  options: AgentDriverOptions,
  steps: StepRunner,
  memberTls: MemberTls | undefined,
): Promise<Streams> {
  const { gossip, tellTime, database, link } = options;
  const events: StreamEvents = {
    onOpened: (stream, direction, node) => {
      steps.enqueue({ kind: "stream-opened", stream, direction, ...(node === undefined ? {} : { node }) });
    },
    onFrame: (stream, bytes) => steps.enqueue({ kind: "stream-frame", stream, bytes }),
    backlog: steps.queue,
    onFlushed: (stream, bytes) => steps.enqueue({ kind: "stream-flushed", stream, bytes }),
    // `isRefused` means that the peer's port is closed. `onRefused` is unrelated, and reports a rejected certificate.
    onClosed: (stream, reason, isRefused) => steps.enqueue({ kind: "stream-closed", stream, reason, isRefused }),
    onRefused: (from, reason) => steps.enqueue({ kind: "refused", transport: "stream", from, reason, times: 1 }),
    // The same port also answers members that ask for the time, or for the cluster's identity.
    tellTime,
    cluster: database.cluster,
    answerPoll: (generation) => link?.answerPoll(generation),
  };
  return Streams.open(gossip.address, events, memberTls);
}
