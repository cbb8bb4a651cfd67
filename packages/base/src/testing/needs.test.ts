/** A program's name is enough to run a test only on Linux. */
import { expect, onTestFinished, test, vi } from "vitest";
import { isInstalled, needs } from "./needs.ts";

function pretend(platform: NodeJS.Platform): void {
  const spy = vi.spyOn(process, "platform", "get").mockReturnValue(platform);
  onTestFinished(() => spy.mockRestore());
}

test("on Linux, an installed program is enough", () => {
  pretend("linux");
  expect(needs("sh").skip).toBe(false);
  expect(needs("sh", "no-such-program").meta.skipReason).toBe("not installed: no-such-program");
});

test("on a Mac, the program must also be known to work alike", () => {
  pretend("darwin");
  expect(needs("sh").meta.skipReason).toBe("needs Linux, for its sh");
  expect(needs("git").skip).toBe(!isInstalled("git"));
});
