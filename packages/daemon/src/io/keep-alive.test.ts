/** When a silent stream is pinged and closed. */
import { expect, test } from "vitest";
import { KeepAlive } from "./keep-alive.ts";

const LIMITS = { silentUnits: 3, unansweredMax: 3, idlePingsPerUnit: 1 };

/** What happens at which look, after a first look at the greeting. The other end answers no ping. */
function dueAmong(streams: number, traffic: (look: number) => "read" | "written" | undefined, looks = 100): string[] {
  const transport = { bytesRead: 1, bytesWritten: 1 };
  const silence = new KeepAlive(transport);
  silence.tick(LIMITS, streams);
  const all: string[] = [];
  for (let look = 1; look <= looks && all.at(-1)?.startsWith("close") !== true; look++) {
    if (traffic(look) === "read") transport.bytesRead++;
    if (traffic(look) === "written") transport.bytesWritten++;
    const due = silence.tick(LIMITS, streams);
    if (due === "ping") transport.bytesWritten++;
    if (due !== undefined) all.push(`${due} ${look}`);
  }
  return all;
}

test("an unused stream waits the longer for its first ping, the more streams there are", () => {
  expect(dueAmong(4, () => undefined)).toEqual(["ping 3", "ping 6", "ping 9", "close 12"]);
  expect(dueAmong(120, () => undefined)).toEqual(["ping 60", "ping 63", "ping 66", "close 69"]);
});

test("a stream that takes a frame and stays silent is closed within twelve looks, however many there are", () => {
  expect(dueAmong(120, (look) => (look === 1 ? "written" : undefined)).at(-1)).toBe("close 12");
  expect(dueAmong(120, (look) => (look === 20 ? "written" : undefined))).toEqual([
    "ping 20",
    "ping 23",
    "ping 26",
    "close 29",
  ]);
});

test("an end that only reads pings, since its answers to the other end's pings wait behind a large frame", () => {
  expect(dueAmong(120, () => "read", 12)).toEqual(["ping 3", "ping 7", "ping 11"]);
});
