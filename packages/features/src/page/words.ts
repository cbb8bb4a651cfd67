/** Numbers and times as the page writes them. */
export { ago, count, duration, number } from "@patina/health";

export function size(bytes: number): string {
  const power = Math.min(3, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${(bytes / 1024 ** power).toFixed(power < 2 ? 0 : 1)} ${["bytes", "KiB", "MiB", "GiB"][power]}`;
}

/** In the reader's time zone. */
export function clock(at: number | string): string {
  return new Date(at).toLocaleString("en-GB", {
    day: "numeric",
    month: "short",
    hour: "2-digit",
    minute: "2-digit",
    second: "2-digit",
  });
}
