/** Which versions may run beside this release. */
import { expect, test } from "vitest";
import { isSupported } from "./releases.ts";

test("versions are compared number by number", () => {
  const supported = ["0.7.0", "0.7.0-rc.1", "0.7.1", "0.8.0", "0.10.0", "1.0.0", "dev"];
  expect(["", "0.3.0", "0.4.10", "0.6.10", ...supported].filter(isSupported)).toEqual(supported);
});
