/**
 * An agent that reaches half of its region or less by gossip cannot tell dead hosts from a blocked gossip port. It
 * therefore asks the other hosts at their API port. This file decides whom to ask and when, and what the results prove.
 * The caller sends the requests.
 */

export const HOST_PROBES = {
  /** The pause between the requests to one host. The first `failuresMin` requests do not wait for it. */
  askEveryMs: 2000,
  timeoutMs: 2000,
  /** How many requests in a row must fail before a host counts as unanswering. */
  failuresMin: 2,
  /** How long a reply counts. That is long enough for an agent to restart, which gossip cannot announce meanwhile. */
  validMs: 10_000,
  /** If gossip misses more hosts than this, none is judged by a probe. */
  hostsMax: 64,
  /** How many of those are still asked, only to find out whether this agent reaches any host. */
  sampleMax: 8,
} as const;

/**
 * - `replied`: the expected node has responded.
 * - `failed`: nothing has responded, or another node has.
 * - `inconclusive`: the request proves nothing, for example because the host has rejected this agent's credentials.
 */
export type ProbeResult = "replied" | "failed" | "inconclusive";

export type ProbeVerdict = "replies" | "unanswered";

interface ProbedHost {
  requests: number;
  askedMs: number;
  repliedMs: number;
  failuresInARow: number;
  verdict: ProbeVerdict | undefined;
}

/** Sends one request to a node, and calls `onResult` once. The request times out after `timeoutMs`. */
export type AskHost = (node: string, onResult: (result: ProbeResult) => void) => void;

interface HostProbesOptions {
  readonly self: string;
  readonly ask: AskHost;
  readonly nowMs: () => number;
  /** Is called when a result has changed a verdict. */
  readonly onChanged: () => void;
}

export class HostProbes {
  readonly #options: HostProbesOptions;
  #hosts = new Map<string, ProbedHost>();
  #isSample = false;

  constructor(options: HostProbesOptions) {
    this.#options = options;
  }

  /** Starts to ask the new nodes, and forgets the results for those that are no longer among `nodes`. */
  setTargets(nodes: readonly string[]): void {
    if (nodes.length === 0 && this.#hosts.size === 0) return;
    this.#isSample = nodes.length > HOST_PROBES.hostsMax;
    const asked = this.#isSample ? sampleAfter(this.#options.self, nodes) : nodes;
    this.#hosts = new Map(asked.map((node) => [node, this.#hosts.get(node) ?? notAskedYet()]));
    for (const [node, host] of this.#hosts) if (host.requests === 0) this.#ask(node, host);
  }

  /** Sends the requests that are due. Call it every second. */
  tick(): void {
    const nowMs = this.#options.nowMs();
    for (const [node, host] of this.#hosts)
      if (host.requests < HOST_PROBES.failuresMin || nowMs - host.askedMs >= HOST_PROBES.askEveryMs)
        this.#ask(node, host);
  }

  /** Undefined if the node is not being asked, or the results prove nothing yet. */
  verdictOf(node: string): ProbeVerdict | undefined {
    return this.#isSample ? undefined : this.#hosts.get(node)?.verdict;
  }

  /** Whether hosts are being asked, and all of them fail to reply. */
  get areAllUnanswered(): boolean {
    return this.#hosts.size > 0 && [...this.#hosts.values()].every(({ verdict }) => verdict === "unanswered");
  }

  #ask(node: string, host: ProbedHost): void {
    const { ask, nowMs, onChanged } = this.#options;
    host.requests++;
    host.askedMs = nowMs();
    ask(node, (result) => {
      if (this.#hosts.get(node) !== host) return;
      if (result === "replied") host.repliedMs = nowMs();
      host.failuresInARow = result === "failed" ? host.failuresInARow + 1 : 0;
      const before = host.verdict;
      host.verdict = verdictAt(host, nowMs());
      if (host.verdict !== before) onChanged();
    });
  }
}

function notAskedYet(): ProbedHost {
  return { requests: 0, askedMs: -Infinity, repliedMs: -Infinity, failuresInARow: 0, verdict: undefined };
}

function verdictAt({ repliedMs, failuresInARow, verdict }: ProbedHost, nowMs: number): ProbeVerdict | undefined {
  if (nowMs - repliedMs < HOST_PROBES.validMs) return "replies";
  if (failuresInARow >= HOST_PROBES.failuresMin) return "unanswered";
  // After a pause of this process, the last reply is old, and the request that was under way has timed out.
  return failuresInARow > 0 ? verdict : undefined;
}

/** Each agent takes the nodes that follow its own id, so that the requests of many agents are spread evenly. */
function sampleAfter(self: string, nodes: readonly string[]): string[] {
  const sorted = nodes.toSorted();
  return [...sorted.filter((it) => it > self), ...sorted.filter((it) => it < self)].slice(0, HOST_PROBES.sampleMax);
}
