/** Which texts are IPv6 addresses. */
import { expect, test } from "vitest";
import { isIpv6, parseAddress } from "./address.ts";

test.each(["::", "1::", "1:2:3:4:5:6:7::", "::FFFF:10.0.100.1", "1:2:3:4:5:6:1.2.3.4"])("%s is IPv6", (host) => {
  expect(isIpv6(host)).toBe(true);
});

test.each(["1.2.3.4::", "a:1.2.3.4::", "::1.2.3.4:1", "::01.2.3.4", "::1.2.3.00", ":::"])("%s is not IPv6", (host) => {
  expect([isIpv6(host), parseAddress(`[${host}]:80`)]).toEqual([false, undefined]);
});
