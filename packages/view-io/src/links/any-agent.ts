/**
 * Sends a read-only HTTP request to any working agent of another cluster, for example when a router forwards a query to
 * a region. It chooses agents by what the existing link to that cluster knows about their health, and fails over
 * between them.
 */
import { AppError } from "@patina/base";
import { defaultLinkConfig, type Link } from "@patina/view";

/** Sends the request to the agent whose API has this URL. `signal` is aborted when another attempt has won. */
type Attempt<T> = (api: string, signal: AbortSignal) => Promise<T>;
type Outcome<T> = { readonly answer: T } | { readonly failure: unknown };

export interface AnyAgentOptions<T> {
  /** Whether this error is specific to one agent, so that another is worth trying. By default, every error is. */
  readonly isOfOneAgent?: (thrown: unknown) => boolean;
  /** If a response is incomplete, further agents are asked. If all are incomplete, the first response is returned. */
  readonly isWhole?: (answer: T) => boolean;
}

/**
 * Starts with the most promising agent, and pings the link at the same time. If a different agent answers the ping
 * first, it gets the request too. A healthy agent answers the ping even during a slow request, which then runs only
 * once. A frozen agent does not, and so costs only milliseconds. Throws the last error if no attempt succeeds.
 */
export async function requestAny<T>(
  link: Pick<Link<unknown>, "agents" | "fetchOrPing">,
  attempt: Attempt<T>,
  { isOfOneAgent = () => true, isWhole = () => true }: AnyAgentOptions<T> = {},
): Promise<T> {
  const race = new AgentRace(link, attempt, { isOfOneAgent, isWhole });
  race.tryNextAgent();
  // A request without an app is a ping, and `api` is the agent that answered it.
  link.fetchOrPing(undefined, ({ api }) => {
    if (api !== undefined) race.onPingAnswered(api);
  });
  const outcome = await race.outcome;
  if ("failure" in outcome) throw outcome.failure;
  return outcome.answer;
}

/** The attempts of one request. */
class AgentRace<T> {
  readonly outcome: Promise<Outcome<T>>;
  readonly #link: Pick<Link<unknown>, "agents">;
  readonly #attempt: Attempt<T>;
  readonly #options: Required<AnyAgentOptions<T>>;
  readonly #triedAgents = new Set<string>();
  readonly #running = new Set<AbortController>();
  #resolve: (outcome: Outcome<T>) => void = () => undefined;
  #firstResponse: { readonly answer: T } | undefined;
  #lastFailure: unknown = new AppError("region-unreachable", "no agent address is known for it");

  constructor(link: Pick<Link<unknown>, "agents">, attempt: Attempt<T>, options: Required<AnyAgentOptions<T>>) {
    this.#link = link;
    this.#attempt = attempt;
    this.#options = options;
    this.outcome = new Promise((resolve) => (this.#resolve = resolve));
  }

  tryNextAgent(): void {
    const api = this.#link.agents().find((it) => !this.#triedAgents.has(it));
    if (api !== undefined && this.#hasAttemptsLeft) return this.#start(api);
    // No further attempt can start, so the last one to finish settles the request.
    if (this.#running.size === 0) this.#settle(this.#firstResponse ?? { failure: this.#lastFailure });
  }

  onPingAnswered(api: string): void {
    const isSettled = this.#running.size === 0;
    if (isSettled || this.#triedAgents.has(api)) return;
    if (this.#hasAttemptsLeft) this.#start(api);
  }

  get #hasAttemptsLeft(): boolean {
    return this.#triedAgents.size < defaultLinkConfig.attemptsMax;
  }

  #start(api: string): void {
    const controller = new AbortController();
    this.#triedAgents.add(api);
    this.#running.add(controller);
    // An attempt that is no longer in `#running` was aborted by `#settle`, and its result is ignored.
    void this.#attempt(api, controller.signal).then(
      (answer) => {
        if (this.#running.delete(controller)) this.#onAnswer(answer);
      },
      (thrown: unknown) => {
        if (this.#running.delete(controller)) this.#onFailure(thrown);
      },
    );
  }

  #onAnswer(answer: T): void {
    this.#firstResponse ??= { answer };
    if (this.#options.isWhole(answer)) this.#settle({ answer });
    else this.tryNextAgent();
  }

  #onFailure(failure: unknown): void {
    this.#lastFailure = failure;
    if (this.#options.isOfOneAgent(failure)) this.tryNextAgent();
    else this.#settle({ failure });
  }

  #settle(outcome: Outcome<T>): void {
    for (const controller of this.#running) controller.abort();
    this.#running.clear();
    this.#resolve(outcome);
  }
}
