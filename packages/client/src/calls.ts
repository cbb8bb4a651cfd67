/** A request to the first agent that answers. Each call has its own list of agents and its own deadline. */
import type { Agents, Ask } from "./agents.js";
import {
  errorIn,
  type Failure,
  isDenial,
  isRefusal,
  isWebPage,
  moreTelling,
  noAgent,
  unanswered,
  webPageAt,
  writeError,
} from "./failure.js";
import { PatinaError } from "./patina-error.js";
import { TRIAL_WITHIN_MS } from "./preference.js";
import { LinkedController } from "./signals.js";

export interface Caller {
  readonly agents: Agents;
  readonly timeoutMs: number;
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
}

/** A whole answer. */
export interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
}

export interface Call<T> extends Ask {
  /** It may not run twice. */
  readonly isWrite?: true;
  /** Only for an app's list, which returns to the agent that was named first: whether that agent's list may replace the present one. */
  readonly isNoWorse?: (tried: T, present: T) => boolean;
  /** Statuses that are answers, besides those below 300. */
  readonly accept?: readonly number[];
  /** True for an answer with such a status that is no error, even if it has the code of one. */
  readonly isAnswer?: (answer: Answer) => boolean;
  /** Whether the next agent is asked after this error. By default, after every retryable one, and after a denial. */
  readonly goesOn?: (error: PatinaError) => boolean;
  /** If this throws a retryable error, the next agent is asked. */
  readonly read: (answer: Answer) => T;
}

/** A longer timer would fire at once. */
const TIMER_MAX_MS = 2 ** 31 - 1;

/** Asks each agent at most once, until one answers. A write goes to the next agent only if it provably did not run. */
export async function call<T>(caller: Caller, request: Call<T>): Promise<T> {
  const { agents, deadlineMs, signal } = caller;
  const beganMs = performance.now();
  let failed: PatinaError | undefined;
  /** They lose their place only if another agent accepts the request. A mistake that all agents refuse must not reorder them. */
  const denying: string[] = [];
  for (const url of request.isNoWorse === undefined ? agents.urls : agents.preference.urls) {
    signal?.throwIfAborted();
    const leftMs = Math.floor(deadlineMs - (performance.now() - beganMs));
    if (!(leftMs > 1))
      throw failed ?? new PatinaError("agent-unreachable", "the deadline has passed, so no agent was asked");
    const outcome = await askOne(caller, url, request, leftMs);
    if ("value" in outcome) {
      for (const denier of denying) agents.demote(denier);
      if (request.isNoWorse !== undefined) lookBack(caller, url, request, outcome.value);
      return outcome.value;
    }
    const { error, mayHaveRun } = outcome;
    const isAborted = signal?.aborted === true;
    const isDenied = request.goesOn === undefined && isDenial(error);
    const isLast = request.isWrite === true && mayHaveRun;
    if (!isAborted && (error.retryable || error.status >= 500 || (isDenied && isLast))) agents.demote(url);
    else if (isDenied) denying.push(url);
    if (isLast) throw writeError(error);
    signal?.throwIfAborted();
    if (!(request.goesOn?.(error) ?? (error.retryable || isDenied))) throw error;
    failed = moreTelling(failed, error);
  }
  throw failed ?? noAgent();
}

/** Asks one agent, and leaves the order of the agents as it is. */
export async function callAt<T>(caller: Caller, url: string, request: Call<T>, withinMs: number): Promise<T> {
  const outcome = await askOne(caller, url, request, withinMs);
  if ("error" in outcome) throw outcome.error;
  return outcome.value;
}

/** Puts the same question to the agents that should have answered it, and does not wait for them. */
function lookBack<T>(caller: Caller, answered: string, request: Call<T>, present: T): void {
  const { preference } = caller.agents;
  preference.noteAnswer(answered);
  // Without the call's signal, which a program may abort as soon as it has its answer.
  const trying = { ...caller, signal: undefined };
  void preference.tryBetter(answered, async (url) => {
    const outcome = await askOne(trying, url, request, TRIAL_WITHIN_MS);
    return "value" in outcome && request.isNoWorse?.(outcome.value, present) === true;
  });
}

async function askOne<T>(
  { agents, timeoutMs, signal }: Caller,
  url: string,
  request: Call<T>,
  leftMs = Infinity,
): Promise<{ readonly value: T } | Failure> {
  const withinMs = Math.min(timeoutMs, leftMs, TIMER_MAX_MS);
  const late = new LinkedController(signal);
  const timer = setTimeout(() => late.abort(new Error(`timeout after ${withinMs} ms`)), withinMs);
  try {
    const response = await agents.fetch(url, request, late.signal);
    const answer = { status: response.status, headers: response.headers, text: await response.text() };
    if (answer.status >= 300 && request.isAnswer?.(answer) !== true) {
      const error = errorIn(answer, answer.text);
      if (isRefusal(error)) return { error, mayHaveRun: false };
      // Only an agent's own denial proves that nothing has run.
      const mayHaveRun = request.goesOn !== undefined || !isDenial(error) || error.code === "http";
      if (request.accept?.includes(answer.status) !== true) return { error, mayHaveRun };
    }
    if (request.goesOn === undefined && answer.status < 300 && isWebPage(answer.headers))
      return { error: webPageAt(url, answer.status), mayHaveRun: true };
    return { value: request.read(answer) };
  } catch (thrown) {
    return thrown instanceof PatinaError ? { error: thrown, mayHaveRun: false } : unanswered(url, thrown);
  } finally {
    clearTimeout(timer);
    late.release();
  }
}
