/**
 * Implements the client's failover: it sends a request to one agent after another, until one responds or the call's
 * deadline passes. An agent that fails is demoted, which means that later calls ask it last.
 */
import { type Agents, type Ask, TRIAL_WITHIN_MS } from "./agents.ts";
import {
  errorIn,
  type Failure,
  isDenial,
  isRefusal,
  isWebPage,
  moreInformative,
  noAgent,
  unanswered,
  webPageAt,
  writeError,
} from "./failure.ts";
import { PatinaError } from "./patina-error.ts";
import { LinkedController } from "./signals.ts";

export interface Caller {
  readonly agents: Agents;
  /** The time limit for each agent. */
  readonly timeoutMs: number;
  /** The time limit for the whole call, across all agents. */
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
}

/** A client's agents, and its `CallOptions` with the defaults filled in. */
export interface ClientSettings extends Caller {
  readonly acceptBehind: boolean;
  readonly onRetry: ((error: PatinaError) => void) | undefined;
}

/** A response whose body has been read completely. */
export interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
}

export interface Call<T> extends Ask {
  /** Set for a request that must not run twice. */
  readonly isWrite?: true;
  /**
   * Marks the call as a lookup of an app. After a failover, lookups return to a preferred agent (an agent that the user
   * listed earlier) once this function finds that agent's result at least as good as the current agent's.
   */
  readonly isNoWorse?: (preferredResult: T, currentResult: T) => boolean;
  /** The HTTP statuses from 300 up that count as results, unless the agent says that it is unready or overloaded. */
  readonly accept?: readonly number[];
  /** Returns true if a response with a status from 300 up counts as a result, whatever the agent's state. */
  readonly isAnswer?: (answer: Answer) => boolean;
  /**
   * Returns whether to try the next agent after this error. Setting it turns off the default failover rules, including
   * the handling of denied requests and of proxies' web pages. Only Patina's own programs set it.
   */
  readonly goesOn?: (error: PatinaError) => boolean;
  /** Parses the response. If it throws a retryable error, the next agent is tried. */
  readonly read: (answer: Answer) => T;
}

/** `setTimeout` fires immediately if its delay is longer than this. */
const TIMER_MAX_MS = 2 ** 31 - 1;

/** Asks each agent at most once, until one answers. A write goes to the next agent only if it provably did not run. */
export async function call<T>(caller: Caller, request: Call<T>): Promise<T> {
  const { agents, deadlineMs, signal } = caller;
  const beganMs = performance.now();
  let clearestError: PatinaError | undefined;
  // The agents that work, but have denied this request, for example because they reject its token.
  const denyingUrls: string[] = [];
  // A lookup starts with the user's preferred agents, because each agent sorts its results by distance from itself. Any
  // other request starts with the agent that last worked.
  const isLookup = request.isNoWorse !== undefined;
  for (const url of isLookup ? agents.preference.urls : agents.urls) {
    signal?.throwIfAborted();
    const leftMs = Math.floor(deadlineMs - (performance.now() - beganMs));
    const hasTimeLeft = leftMs > 1; // Also false for a deadline that is NaN.
    if (!hasTimeLeft)
      throw clearestError ?? new PatinaError("agent-unreachable", "the deadline has passed, so no agent was asked");
    const outcome = await askOne(caller, url, request, leftMs);
    if ("value" in outcome) {
      // This success proves that the request was valid, so the agents that denied it were at fault.
      for (const denier of denyingUrls) agents.demote(denier);
      if (isLookup) probePreferredAgents(caller, url, request, outcome.value);
      return outcome.value;
    }

    // 1. Classify the failure.
    const { error, mayHaveRun } = outcome;
    const isAborted = signal?.aborted === true; // An aborted call says nothing about the agent.
    const isAgentFailing = error.retryable || error.status >= 500;
    const isDenied = usesDefaultFailover(request) && isDenial(error);

    // 2. Give up on a write that may have run, as after a timeout, so that it cannot be applied twice.
    if (request.isWrite === true && mayHaveRun) {
      if (!isAborted && (isAgentFailing || isDenied)) agents.demote(url);
      throw writeError(error);
    }

    // 3. Demote a failing agent. An agent that denied the request is not demoted yet, since our token may be wrong.
    if (!isAborted && isAgentFailing) agents.demote(url);
    else if (isDenied) denyingUrls.push(url);
    signal?.throwIfAborted();

    // 4. Continue if another agent may do better.
    const triesNextAgent = request.goesOn?.(error) ?? (error.retryable || isDenied);
    if (!triesNextAgent) throw error; // The request itself is wrong, as with invalid SQL.
    clearestError = moreInformative(clearestError, error);
  }
  throw clearestError ?? noAgent();
}

/** Asks only the agent at `url`, and does not demote it if it fails. */
export async function callAt<T>(caller: Caller, url: string, request: Call<T>, withinMs: number): Promise<T> {
  const outcome = await askOne(caller, url, request, withinMs);
  if ("error" in outcome) throw outcome.error;
  return outcome.value;
}

/** Repeats a lookup in the background at preferred agents that have failed, to find out whether they have recovered. */
function probePreferredAgents<T>(caller: Caller, answeringUrl: string, request: Call<T>, currentResult: T): void {
  const { preference } = caller.agents;
  preference.noteAnswer(answeringUrl);
  // Drop the call's signal, because the application may abort it as soon as it has its result.
  const backgroundCaller = { ...caller, signal: undefined };
  void preference.retryFailedAgentsBefore(answeringUrl, async (url) => {
    const outcome = await askOne(backgroundCaller, url, request, TRIAL_WITHIN_MS);
    return "value" in outcome && request.isNoWorse?.(outcome.value, currentResult) === true;
  });
}

/**
 * Sends the request to one agent. A failure is returned rather than thrown, and says whether the request may have run.
 */
async function askOne<T>(
  { agents, timeoutMs, signal }: Caller,
  url: string,
  request: Call<T>,
  leftMs = Infinity,
): Promise<{ readonly value: T } | Failure> {
  const withinMs = Math.min(timeoutMs, leftMs, TIMER_MAX_MS);
  const attempt = new LinkedController(signal);
  const timer = setTimeout(() => attempt.abort(new Error(`timeout after ${withinMs} ms`)), withinMs);
  try {
    const response = await agents.fetch(url, request, attempt.signal);
    const answer = { status: response.status, headers: response.headers, text: await response.text() };
    return failureIn(answer, url, request) ?? { value: request.read(answer) };
  } catch (thrown) {
    // A `PatinaError` comes from encoding the request or from `read`. Other errors mean that no usable response came.
    return thrown instanceof PatinaError ? { error: thrown, mayHaveRun: false } : unanswered(url, thrown);
  } finally {
    clearTimeout(timer);
    attempt.release();
  }
}

/** Returns the failure that a response stands for, or undefined if the response is a result. */
function failureIn<T>(answer: Answer, url: string, request: Call<T>): Failure | undefined {
  if (answer.status < 300) {
    // A web page comes from a proxy in front of the agent, so it is a failure despite its status.
    const isProxyPage = usesDefaultFailover(request) && isWebPage(answer.headers);
    return isProxyPage ? { error: webPageAt(url, answer.status), mayHaveRun: true } : undefined;
  }
  // An error status is a failure, unless the request expects it through `isAnswer` or `accept`.
  if (request.isAnswer?.(answer) === true) return undefined;
  const error = errorIn(answer, answer.text);
  const isAgentUnreadyOrOverloaded = isRefusal(error);
  if (isAgentUnreadyOrOverloaded) return { error, mayHaveRun: false }; // This holds even for a status in `accept`.
  if (request.accept?.includes(answer.status) === true) return undefined;
  if (!usesDefaultFailover(request)) return { error, mayHaveRun: true };
  // If the agent itself denied the request, the request did not run. An error with the code `http` comes from a proxy,
  // which may already have forwarded the request.
  const isDeniedByAgent = isDenial(error) && error.code !== "http";
  return { error, mayHaveRun: !isDeniedByAgent };
}

function usesDefaultFailover<T>(request: Call<T>): boolean {
  return request.goesOn === undefined;
}
