/**
 * The timer behind the `checkpoint.schedule` setting. It calls `ring` in each second that matches a cron expression,
 * and keeps working when the wall clock jumps. node-cron is used only to match the expression. Its own timer would
 * visit every second that a forward jump skipped, and would sleep for as long as the clock was set back.
 */
import { everySeconds, systemNow } from "@patina/system";
import { createTask } from "node-cron";

/** Up to this many skipped seconds are tested. After a longer jump, the alarm rings once in case any second matched. */
const SKIPPED_SECONDS_MAX = 60;

/** `expression` has seconds first, and is in UTC. The returned function stops the alarm. */
export function startAlarm(expression: string, ring: () => void, repeat = everySeconds): () => Promise<void> {
  // This task is never started, so node-cron itself never calls `ring`.
  const pattern = createTask(expression, ring, { timezone: "UTC" });
  const matches = (second: number): boolean => pattern.match(new Date(second * 1000));
  let lastSecond = Math.floor(systemNow().wallMs / 1000);
  const stop = repeat(1, () => {
    const before = lastSecond;
    lastSecond = Math.floor(systemNow().wallMs / 1000);
    if (isDue(before, lastSecond, matches)) ring();
  });
  return async () => {
    stop();
    await pattern.destroy();
  };
}

/** Whether a second after `before`, up to `now`, may have matched. If the clock was set back, only `now` is tested. */
function isDue(before: number, now: number, matches: (second: number) => boolean): boolean {
  if (now < before) return matches(now);
  if (now - before > SKIPPED_SECONDS_MAX) return true;
  return Array.from({ length: now - before }, (_, i) => now - i).some(matches);
}
