/** Sends a request that only reads to some agent of a cluster, with the link's knowledge of their health. */
import { AppError } from "@patina/base";
import { defaultLinkConfig, type Link } from "@patina/view";

export interface AnyAgentOptions<T> {
  /** Whether another agent may do better after this error. Default: after any. */
  readonly isOfOneAgent?: (thrown: unknown) => boolean;
  /** After an answer that is not whole, further agents are asked. The first answer counts if none is whole. */
  readonly isWhole?: (answer: T) => boolean;
}

/**
 * Begins with the most promising agent. The link asks its agents at the same time; if another one answers first, that one gets the
 * request too. So a slow request runs once, and a frozen agent costs milliseconds. The signal aborts the attempts that have lost.
 * Throws the last error if none succeeds.
 */
export async function requestAny<T>(
  link: Pick<Link<unknown>, "agents" | "ask">,
  attempt: (api: string, lost: AbortSignal) => Promise<T>,
  { isOfOneAgent = () => true, isWhole = () => true }: AnyAgentOptions<T> = {},
): Promise<T> {
  const [tried, running] = [new Set<string>(), new Set<AbortController>()];
  const { promise, end } = outcomeOf<T>(running);
  let partial: { readonly answer: T } | undefined;
  let failure: unknown = new AppError("region-unreachable", "no agent address is known for it");
  const tryAgent = (api = link.agents().find((it) => !tried.has(it))): void => {
    if (api === undefined || tried.size >= defaultLinkConfig.attemptsMax)
      return running.size > 0 ? undefined : end(partial ?? { failure });
    const own = new AbortController();
    tried.add(api);
    running.add(own);
    void attempt(api, own.signal).then(
      (answer) => {
        if (!running.delete(own)) return;
        partial ??= { answer };
        return isWhole(answer) ? end({ answer }) : tryAgent();
      },
      (thrown: unknown) => {
        if (!running.delete(own)) return;
        failure = thrown;
        return isOfOneAgent(thrown) ? tryAgent() : end({ failure });
      },
    );
  };
  tryAgent();
  link.ask(undefined, ({ api }) =>
    api !== undefined && running.size > 0 && !tried.has(api) ? tryAgent(api) : undefined,
  );
  const outcome = await promise;
  if ("failure" in outcome) throw outcome.failure;
  return outcome.answer;
}

type Outcome<T> = { readonly answer: T } | { readonly failure: unknown };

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
