/**
 * Formats numbers, sizes and times for display in the dashboard. Some of the functions come from `@patina/health`, so
 * that the dashboard writes them in the same way as the findings do.
 */
export { ago, count, duration, number } from "@patina/health";

export function percent(share: number): string {
  return `${Number((100 * share).toPrecision(3))} %`;
}

export function size(bytes: number): string {
  const power = Math.min(3, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${(bytes / 1024 ** power).toFixed(power < 2 ? 0 : 1)} ${["bytes", "KiB", "MiB", "GiB"][power]}`;
}

/** Formats a date and time in the browser's time zone. */
export function clock(at: number | string): string {
  return new Date(at).toLocaleString("en-GB", {
    day: "numeric",
    month: "short",
    hour: "2-digit",
    minute: "2-digit",
    second: "2-digit",
  });
}
