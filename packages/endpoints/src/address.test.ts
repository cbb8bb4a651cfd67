/** Which texts are IPv6 addresses, and which are networks. */
import { expect, test } from "vitest";
import { isIpv6, isNetwork, parseAddress } from "./address.ts";

test.each(["::", "1::", "1:2:3:4:5:6:7::", "::FFFF:10.0.100.1", "1:2:3:4:5:6:1.2.3.4"])("%s is IPv6", (host) => {
  expect(isIpv6(host)).toBe(true);
});

test.each(["1.2.3.4::", "a:1.2.3.4::", "::1.2.3.4:1", "::01.2.3.4", "::1.2.3.00", ":::"])("%s is not IPv6", (host) => {
  expect([isIpv6(host), parseAddress(`[${host}]:80`)]).toEqual([false, undefined]);
});

test("a network has an address and a prefix that fits it", () => {
  const networks = ["10.1.0.0/16", "0.0.0.0/0", "fd00::/8", "::1/128"];
  const others = ["10.1.0.0", "10.1.0.0/33", "010.1.0.0/16", "fd00::/129", "fe80::%eth0/64", "db/8"];
  expect([...networks, ...others].filter(isNetwork)).toEqual(networks);
});
