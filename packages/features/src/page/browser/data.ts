/** Keeps a view's data current. After an error the last data stays, and grows older. */
import { useEffect, useState } from "preact/hooks";

export interface Polled<T> {
  readonly data?: T;
  /** When the data came, by the browser's monotonic clock. */
  readonly atMs?: number;
  readonly error?: { readonly status: number; readonly text: string };
}

const TIMEOUT_MS = 25_000;
/** A path that changes with each key or pixel is fetched only once it rests. */
const SETTLE_MS = 120;

const nowMs = (): number => performance.now();

/** Asks again `everyMs` after each answer, unless the tab is hidden. NDJSON arrives as an array. */
export function usePolled<T>(path: string | undefined, everyMs: number): Polled<T> & { readonly isCurrent: boolean } {
  const [state, setState] = useState<Polled<T> & { readonly path?: string }>({});
  useEffect(() => {
    if (path === undefined) return undefined;
    let isOver = false;
    const poll = async (): Promise<void> => {
      const next = document.hidden ? undefined : await fetchOnce<T>(path);
      if (isOver) return;
      if (next !== undefined)
        setState((before) => ({ ...(next.error !== undefined && before.path === path ? before : {}), ...next, path }));
      timer = setTimeout(() => void poll(), next === undefined ? SETTLE_MS : everyMs);
    };
    let timer = setTimeout(() => void poll(), state.path === undefined ? 0 : SETTLE_MS);
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [path, everyMs]);
  return { ...state, isCurrent: state.path === path };
}

/** Draws the caller again every second, for the ages that it shows. */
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
    const [text, type] = [await response.text(), response.headers.get("content-type") ?? ""];
    const data: unknown = JSON.parse(type.includes("ndjson") ? `[${text.trim().replaceAll("\n", ",")}]` : text);
    if (!type.includes("problem")) return { data: data as T, atMs: nowMs() };
    const { detail, hint = "" } = data as { detail: string; hint?: string };
    return { error: { status: response.status, text: `${detail}. ${hint}` } };
  } catch {
    return { error: { status: 0, text: "The agent does not answer." } };
  }
}
