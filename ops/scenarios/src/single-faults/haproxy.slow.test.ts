/** The scenario can use the HAProxy configuration that the guide has today. */
import { manualBlocks } from "@patina/testkit";
import { expect, test } from "vitest";
import { portOf, withResolvers } from "./haproxy.ts";

const [GUIDE = ""] = manualBlocks("integrate/proxies#haproxy", "haproxy");

const resolversIn = (config: string): string[] => config.match(/(?<=^ *nameserver \S+ ).*/gm) ?? [];

test.each([[["10.0.0.1:53", "10.0.0.2:53"]], [["10.0.0.1:53"]]])("it asks only %j", (resolvers) => {
  expect(resolversIn(withResolvers(GUIDE, resolvers))).toEqual(resolvers);
});

test("it serves the scenario's app at a known port", () => {
  expect(GUIDE).toContain("_http._tcp.hello.patina.internal");
  expect(portOf(GUIDE)).toBe(8000);
});

test("a configuration without name servers is refused", () => {
  expect(() => withResolvers("resolvers patina\n", ["10.0.0.1:53"])).toThrow("has no nameserver");
});
