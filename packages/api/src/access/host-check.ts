/**
 * Checks, for the access guard, that a request was meant for this agent. This stops two kinds of misuse:
 *
 * - A web page of another site makes a browser call the agent. The `Origin` or `Host` header reveals that.
 * - An `authorization` header that was signed for another agent is replayed here. The signed host reveals that.
 */
import { AppError } from "@patina/base";
import { type ApiRequest, IPV4_MAPPED_PREFIX } from "./api-request.ts";
import { type Addressed, originOrHostProblem, isSafeName, nameIn } from "./origin.ts";

/** Whose `Host` header must name this agent. The `Origin` header is checked in both cases. */
type HostRule = "all-clients" | "browsers-only";

export class HostCheck {
  readonly #agent: { readonly names: ReadonlySet<string> };

  /** `agent.names` has this agent's host names, besides its addresses. */
  constructor(agent: { readonly names: ReadonlySet<string> }) {
    this.#agent = agent;
  }

  /** Returns the error for a request from another site's page or for an unknown host name, and otherwise undefined. */
  refusal(request: Addressed, rule: HostRule): AppError | undefined {
    const problem = this.problem(request, rule);
    if (problem === undefined) return undefined;
    const hint = "If this name belongs to the agent, add it to api.hosts in its configuration.";
    return new AppError("origin-refused", `request refused: ${problem}`, { hint });
  }

  /** Like `refusal`, but returns only the reason. Any IP address, and `localhost`, count as names of this agent. */
  problem(request: Addressed, rule: HostRule): string | undefined {
    const isAcceptedName = (name: string): boolean => isSafeName(name) || this.#agent.names.has(name);
    return originOrHostProblem(request, isAcceptedName, rule === "all-clients");
  }

  /**
   * Whether a header that was signed for `host` was meant for this agent. Of all IP addresses, only the one at which
   * the request arrived counts, because a header that was signed for another agent's address must not work here.
   */
  isThisAgent(host: string, { to: localAddress }: ApiRequest): boolean {
    const name = nameIn(host) ?? "";
    const isLocalAddress = name === localAddress || name === localAddress?.replace(IPV4_MAPPED_PREFIX, "");
    return isLocalAddress || this.#agent.names.has(name);
  }
}
