/**
 * Lets a scheduler that writes its own machine rows hold a lease on them. `holdLease` renews the lease at the worker's
 * agent for as long as the scheduler runs. If the scheduler dies, the lease expires and its machines count as
 * unhealthy, because nothing is keeping their rows up to date.
 */
import { call, type Caller, type ClientSettings } from "./calls.ts";
import { type Patina, type Schema, settingsOf } from "./patina.ts";
import { PatinaError } from "./patina-error.ts";
import { LinkedController } from "./signals.ts";
import { warn } from "./warnings.ts";

export interface Lease {
  /** The worker whose agent keeps the lease. */
  readonly worker: string;
  /** `WORKER/NAME/`. The lease covers the machines of that worker whose ids begin with it. */
  readonly prefix: string;
  /** Stops renewing. The lease expires after ten seconds, unless a restarted scheduler has taken it by then. */
  close(): void;
  /**
   * Stops renewing, and removes the lease. Delete its rows first, because any started machines that remain count as
   * healthy without a lease.
   */
  release(): Promise<void>;
}

export interface LeaseOptions {
  /**
   * Called when a renewal shows that an operator has restored the region or rolled it back. The lease's rows may then
   * be those of a checkpoint, so write them again.
   */
  readonly onRestore?: (generation: number) => void;
}

interface Renewal {
  readonly worker: string;
  readonly generation?: number;
}

/** A lease lasts ten seconds, so it survives a renewal that times out. */
const RENEW_EVERY_MS = 2000;
const ANSWER_WITHIN_MS = 4000;
/**
 * The lease names that are reserved for `patina register`. That command uses the same API route, so the agent must
 * accept these names, and only the client can reject them.
 */
const REGISTRARS = /^(docker|file|consul|k8s:.*)$/s;
/** An empty name, `.` and `..` cannot be a segment of a URL's path. */
const NO_SEGMENT = /^\.{0,2}$/;

/**
 * Takes the lease `name`, and renews it until it is closed, the client's signal aborts, or the program exits.
 * Throws if the agent does not grant the lease. A later renewal that fails is tried again, and is reported to the
 * client's `onRetry`. Without `onRetry`, one warning is printed for each series of failures.
 */
export async function holdLease<Tables extends Schema>(
  patina: Patina<Tables>,
  name: string,
  { onRestore }: LeaseOptions = {},
): Promise<Lease> {
  const settings = settingsForLease(patina, name);
  const path = `/v1/registrars/${encodeURIComponent(name)}`;
  const granted = await renew(settings, path);
  const { worker } = granted;
  let knownGeneration = granted.generation;
  const closed = new LinkedController(settings.signal);
  const closedSignal = closed.signal;
  const renewer = { ...settings, timeoutMs: Math.min(settings.timeoutMs, ANSWER_WITHIN_MS) };
  // The renewal in progress, if any. No other renewal starts until it has finished.
  let renewal: Promise<void> | undefined;
  let isFailing = false;
  const renewOnce = async (): Promise<void> => {
    try {
      // With `worker`, the request is rejected if the URL now leads to another worker's agent.
      const { generation } = await renew(renewer, `${path}?worker=${encodeURIComponent(worker)}`);
      isFailing = false;
      if (generation === undefined || closedSignal.aborted) return;
      // The callback runs outside this `try`, so that its errors are not mistaken for a failed renewal.
      if (generation !== (knownGeneration ?? generation)) queueMicrotask(() => onRestore?.(generation));
      knownGeneration = generation;
    } catch (thrown) {
      if (closedSignal.aborted) return;
      if (settings.onRetry !== undefined) settings.onRetry(thrown as PatinaError);
      else if (!isFailing) warn(`cannot renew the lease ${name}, and keeps trying: ${(thrown as Error).message}`);
      isFailing = true;
    }
  };
  const timer = setInterval(() => {
    if (closedSignal.aborted) clearInterval(timer);
    else renewal ??= renewOnce().finally(() => (renewal = undefined));
  }, RENEW_EVERY_MS);
  // The timer must not keep an otherwise finished process alive, and its lease with it. In browsers, timers have no
  // `unref`.
  (timer as { unref?: () => void }).unref?.();
  return {
    worker,
    prefix: `${worker}/${name}/`,
    close: () => closed.abort(),
    release: async () => {
      closed.abort();
      await renewal; // A renewal that arrived after the deletion would recreate the lease.
      const request = { path: `${path}?worker=${encodeURIComponent(worker)}`, method: "DELETE", read: () => undefined };
      // The release must work even after the client's signal has aborted.
      await call({ ...settings, signal: undefined }, request);
    },
  };
}

/** Checks that this client can hold a lease with this name, and returns the client's internal settings. */
function settingsForLease(patina: object, name: string): ClientSettings {
  const refusal = (message: string, hint: string): PatinaError =>
    new PatinaError("bad-request", message, { status: 400, hint });
  const settings = settingsOf(patina);
  if (settings === undefined) {
    const hint = "Pass what connect or withOptions has returned. In a test, give connect a fetch of your own.";
    throw refusal("a stand-in for the client cannot hold a lease", hint);
  }
  if (settings.agents.urls.length > 1)
    throw refusal("a lease belongs to one worker, but this client has several agents", "Connect to that worker alone.");
  if (REGISTRARS.test(name))
    throw refusal(`the lease ${name} belongs to a registrar`, "Choose another name, such as my-scheduler.");
  if (NO_SEGMENT.test(name))
    throw refusal(`"${name}" is not a valid name for a lease`, "Use lowercase letters, digits and hyphens.");
  return settings;
}

/** Takes or renews the lease. */
async function renew(caller: Caller, path: string): Promise<Renewal> {
  return call(caller, {
    path,
    method: "PUT",
    body: {},
    read: ({ text }) => JSON.parse(text) as Renewal,
  });
}
