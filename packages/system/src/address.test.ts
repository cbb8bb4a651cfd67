/** Listeners on a loopback address need no credentials, so no other host may pass for one. */
import { expect, test } from "vitest";
import { isLoopback } from "./address.ts";

test("a host name that begins with 127 is not a loopback address", () => {
  const loopback = ["localhost", "::1", "127.0.1.1", "127.1"];
  expect([...loopback, "127.example.com", "127.0.0.1.example.com", "10.0.0.1"].filter(isLoopback)).toEqual(loopback);
});
