/**
 * The Preact hooks with which the dashboard's views poll the agent's API. After an error, a view keeps its last data,
 * and can show how old that data is.
 *
 * A stream would save little, because ages change every second, and browsers allow only six connections to a host.
 */
import { useEffect, useState } from "preact/hooks";

export interface Polled<T> {
  readonly data?: T;
  /** When the data arrived, by the browser's monotonic clock. */
  readonly atMs?: number;
  /** The last request's error. `status` is 0 if there was no usable response. */
  readonly error?: { readonly status: number; readonly text: string };
}

const TIMEOUT_MS = 25_000;
/** A changed path is fetched only after this delay, so that typing or dragging a slider does not flood the agent. */
const SETTLE_MS = 120;

const nowMs = (): number => performance.now();

/**
 * Fetches `path`, and again `everyMs` after each response unless the tab is hidden. Nothing is fetched while `path` is
 * undefined. NDJSON is returned as an array. `isCurrent` is false while the data still belongs to a previous path.
 */
export function usePolled<T>(path: string | undefined, everyMs: number): Polled<T> & { readonly isCurrent: boolean } {
  const [state, setState] = useState<Polled<T> & { readonly path?: string }>({});
  useEffect(() => {
    if (path === undefined) return undefined;
    let isCancelled = false;
    const poll = async (): Promise<void> => {
      const next = document.hidden ? undefined : await fetchOnce<T>(path);
      if (isCancelled) return;
      if (next !== undefined) {
        setState((before) => {
          const keepsLastData = next.error !== undefined && before.path === path;
          return { ...(keepsLastData ? before : {}), ...next, path };
        });
      }
      // A hidden tab checks again soon, so that it updates as soon as it becomes visible.
      timer = setTimeout(() => void poll(), next === undefined ? SETTLE_MS : everyMs);
    };
    let timer = setTimeout(() => void poll(), state.path === undefined ? 0 : SETTLE_MS);
    return () => {
      isCancelled = true;
      clearTimeout(timer);
    };
  }, [path, everyMs]);
  return { ...state, isCurrent: state.path === path };
}

/** Returns the time since `atMs`, and re-renders the component every second to keep it current. */
export function useAgeMs(atMs: number | undefined): number {
  const [, setTick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTick(nowMs()), 1000);
    return () => clearInterval(timer);
  }, []);
  return atMs === undefined ? 0 : nowMs() - atMs;
}

async function fetchOnce<T>(path: string): Promise<Polled<T>> {
  try {
    const response = await fetch(path, { signal: AbortSignal.timeout(TIMEOUT_MS) });
    const text = await response.text();
    const type = response.headers.get("content-type") ?? "";
    const data: unknown = JSON.parse(type.includes("ndjson") ? `[${text.trim().replaceAll("\n", ",")}]` : text);
    // Errors are recognised by their type, `application/problem+json`. Any other response is data, whatever its status.
    if (!type.includes("problem")) return { data: data as T, atMs: nowMs() };
    const { detail, hint = "" } = data as { detail: string; hint?: string };
    return { error: { status: response.status, text: `${detail}. ${hint}` } };
  } catch {
    return { error: { status: 0, text: "The agent does not answer." } };
  }
}
