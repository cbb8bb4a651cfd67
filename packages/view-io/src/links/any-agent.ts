/**
 * Sends a read-only HTTP request to any working agent of another cluster, for example when a router forwards a query to
 * a region. It chooses agents by what the existing link to that cluster knows about their health, and fails over
 * between them.
 */
import { AppError } from "@patina/base";
import { defaultLinkConfig, type Link } from "@patina/view";

export interface AnyAgentOptions<T> {
  /** Whether this error is specific to one agent, so that another is worth trying. By default, every error is. */
  readonly isOfOneAgent?: (thrown: unknown) => boolean;
  /** If a response is incomplete, further agents are asked. If all are incomplete, the first response is returned. */
  readonly isWhole?: (answer: T) => boolean;
}

/**
 * Starts with the most promising agent, and pings the link at the same time. If a different agent answers the ping
 * first, it gets the request too. A slow request therefore runs only once, while a frozen agent costs only
 * milliseconds. The signal `lost` aborts an attempt when another has won. Throws the last error if no attempt succeeds.
 */
export async function requestAny<T>(
  link: Pick<Link<unknown>, "agents" | "ask">,
  attempt: (api: string, lost: AbortSignal) => Promise<T>,
  { isOfOneAgent = () => true, isWhole = () => true }: AnyAgentOptions<T> = {},
): Promise<T> {
  const tried = new Set<string>();
  const running = new Set<AbortController>();
  const { promise, end } = outcomeOf<T>(running);
  let firstResponse: { readonly answer: T } | undefined;
  let failure: unknown = new AppError("region-unreachable", "no agent address is known for it");
  const tryAgent = (api = link.agents().find((it) => !tried.has(it))): void => {
    // No further attempt can start, so the last one to finish settles the request.
    if (api === undefined || tried.size >= defaultLinkConfig.attemptsMax)
      return running.size > 0 ? undefined : end(firstResponse ?? { failure });
    const controller = new AbortController();
    tried.add(api);
    running.add(controller);
    void attempt(api, controller.signal).then(
      (answer) => {
        // An attempt that is no longer in `running` was aborted, because the request has been settled.
        if (!running.delete(controller)) return;
        firstResponse ??= { answer };
        return isWhole(answer) ? end({ answer }) : tryAgent();
      },
      (thrown: unknown) => {
        if (!running.delete(controller)) return;
        failure = thrown;
        return isOfOneAgent(thrown) ? tryAgent() : end({ failure });
      },
    );
  };
  tryAgent();
  // A request without an app is a ping, and `api` is the agent that answered it.
  link.ask(undefined, ({ api }) =>
    api !== undefined && running.size > 0 && !tried.has(api) ? tryAgent(api) : undefined,
  );
  const outcome = await promise;
  if ("failure" in outcome) throw outcome.failure;
  return outcome.answer;
}

type Outcome<T> = { readonly answer: T } | { readonly failure: unknown };

/** Creates the promise of a request's outcome. `end` resolves it, and aborts the attempts that are still running. */
function outcomeOf<T>(running: Set<AbortController>): {
  promise: Promise<Outcome<T>>;
  end: (outcome: Outcome<T>) => void;
} {
  let end: (outcome: Outcome<T>) => void = () => undefined;
  const promise = new Promise<Outcome<T>>((resolve) => {
    end = (outcome) => {
      for (const loser of running) loser.abort();
      running.clear();
      resolve(outcome);
    };
  });
  return { promise, end };
}
