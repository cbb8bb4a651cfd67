/**
 * Client-side routing and keyboard shortcuts for the dashboard. Every view has a real URL under `/ui/`, so that it can
 * be bookmarked and shared, but moving between views does not reload the page.
 */
import { useEffect, useState } from "preact/hooks";

export const FLEET = "/ui/";
export const TIMELINE = "/ui/timeline";
const MANUAL = "/ui/manual/";
/** Returns the URL of a manual page, given its repository path, such as `ops/runbooks/lost-node.md`. */
export const manualPath = (page: string): string => page.replace(/^ops\//, MANUAL).replace(".md", ".html");
export const appPath = (app: string): string => `/ui/apps/${encodeURIComponent(app)}`;
export const regionPath = (region: string): string => `/ui/regions/${encodeURIComponent(region)}`;
export const workerPath = (region: string, worker: string): string =>
  `${regionPath(region)}/workers/${encodeURIComponent(worker)}`;

/** Navigates without a reload. The History API fires no event for that, so one is dispatched for `useAddress`. */
export function go(address: string, how: "pushState" | "replaceState" = "pushState"): void {
  history[how](null, "", address);
  dispatchEvent(new PopStateEvent("popstate"));
}

export function useAddress(): URL {
  const [address, setAddress] = useState(location.href);
  useEffect(() => {
    const follow = (): void => setAddress(location.href);
    addEventListener("popstate", follow);
    return () => removeEventListener("popstate", follow);
  }, []);
  return new URL(address);
}

/** Handles a click on an internal link without reloading. For screen readers, the focus moves as after a page load. */
export function followLink(event: MouseEvent): void {
  const address = (event.target as Element).closest("a")?.getAttribute("href");
  if (address?.startsWith(FLEET) !== true || event.metaKey || event.ctrlKey || event.shiftKey) return;
  if (address.startsWith(MANUAL)) return;
  event.preventDefault();
  open(address);
}

/** The previous key, for two-key shortcuts such as `g f`. */
let lastKey = "";

export function handleShortcutKey(event: KeyboardEvent): void {
  const isTyping = (event.target as Element).matches("input[type=search]");
  if (isTyping || event.metaKey || event.ctrlKey || event.altKey) return;
  const { key } = event;
  if (key === "/") {
    event.preventDefault();
    document.querySelector<HTMLElement>("#search")?.focus();
  }
  if (key === "?") document.querySelector("dialog")?.showModal();
  if (key === "f" && lastKey === "g") open(FLEET);
  if (key === "t" && lastKey === "g") open(TIMELINE);
  if (key === "j" || key === "k") focusRow(key === "j" ? 1 : -1);
  lastKey = key;
}

/** Moves the focus by `step` rows. If no row has the focus, a step of 1 selects the first. */
export function focusRow(step: number): void {
  const rows = [...document.querySelectorAll<HTMLElement>("main [data-row]")];
  rows[rows.indexOf(document.activeElement as HTMLElement) + step]?.focus();
}

function open(address: string): void {
  go(address);
  document.querySelector("main")?.focus();
  scrollTo(0, 0);
}
