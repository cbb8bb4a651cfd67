/** The forwarding map. */
import { hash32, HLC_MAX } from "@patina/base";
import { describe, expect, test } from "vitest";
import { Fib, type Route } from "./fib.ts";

const route = (region: string): Route => ({ region, class: "serving", generation: 1, highWater: 1n });

describe("the forwarding map", () => {
  test("returns an app's routes, and none for an unknown app", () => {
    const fib = new Fib();
    fib.set("web", [route("iad"), route("fra")]);
    expect(fib.lookup("web").map(({ region }) => region)).toEqual(["iad", "fra"]);
    expect(fib.lookup("nowhere")).toEqual([]);
  });

  test("replaces an app's routes as a whole: a returned list never changes", () => {
    const fib = new Fib();
    const routes = [route("iad")];
    fib.set("web", routes);
    const read = fib.lookup("web");
    routes.push(route("fra"));
    fib.set("web", [route("syd")]);
    expect(read.map(({ region }) => region)).toEqual(["iad"]);
    expect(fib.lookup("web").map(({ region }) => region)).toEqual(["syd"]);
  });

  test("forgets apps without routes", () => {
    const fib = new Fib();
    fib.set("web", [route("iad")]);
    fib.set("web", []);
    expect([fib.size, fib.appsAfter("", 9)]).toEqual([0, []]);
  });

  test("lists apps in the order of their names", () => {
    const fib = new Fib();
    for (const app of ["web-1", "db", "web-2"]) fib.set(app, [route("iad")]);
    expect(fib.appsAfter("", 2)).toEqual(["db", "web-1"]);
    expect(fib.appsAfter("web-1", 2)).toEqual(["web-2"]);
    expect(fib.size).toBe(3);
  });

  test("counts the apps of each region", () => {
    const fib = new Fib();
    fib.set("web", [route("iad"), route("fra")]);
    fib.set("db", [route("iad")]);
    fib.set("web", [route("fra")]);
    expect(["iad", "fra", "syd"].map((region) => fib.appCountIn(region))).toEqual([1, 1, 0]);
    fib.set("db", []);
    expect(fib.appCountIn("iad")).toBe(0);
  });

  test("never takes two apps with one hash for one", () => {
    const [one, other] = ["costarring", "liquid"];
    expect(hash32(one)).toBe(hash32(other));
    const [fib, otherFib] = [new Fib(), new Fib()];
    fib.set(one, [route("iad")]);
    otherFib.set(other, [route("iad")]);
    expect(fib.lookup(other)).toEqual([]);
    expect(fib.bucketChecksumsOf("iad", 1)).not.toEqual(otherFib.bucketChecksumsOf("iad", 1));
  });

  test("returns every field of a route, however many generations there are", () => {
    const fib = new Fib();
    const routesOf = (i: number): Route[] => [
      { region: "iad", class: i % 2 === 0 ? "serving" : "standby", generation: i + 1, highWater: HLC_MAX - BigInt(i) },
    ];
    for (let i = 0; i < 17_000; i++) fib.set(`app-${i}`, routesOf(i));
    for (let i = 0; i < 100; i++) fib.set(`app-${i}`, routesOf(i + 20_000));
    for (const i of [100, 127, 128, 16_383, 16_384, 16_999]) expect(fib.lookup(`app-${i}`)).toEqual(routesOf(i));
    for (const i of [0, 1, 99]) expect(fib.lookup(`app-${i}`)).toEqual(routesOf(i + 20_000));
  });

  test("has sums that depend on the routes, and not on how they came about", () => {
    const [fib, direct] = [new Fib(), new Fib()];
    for (const app of ["db", "web", "gone"]) fib.set(app, [route("iad"), route("fra")]);
    fib.set("gone", []);
    for (const app of ["web", "db"]) direct.set(app, [{ ...route("iad"), highWater: 9n }]);
    expect(fib.bucketChecksumsOf("iad", 4)).toEqual(direct.bucketChecksumsOf("iad", 4));
    for (const change of [{ class: "standby" }, { generation: 2 }] as const) {
      direct.set("db", [{ ...route("iad"), ...change }]);
      expect(direct.bucketChecksumsOf("iad", 4)).not.toEqual(fib.bucketChecksumsOf("iad", 4));
    }
  });

  test("refuses two routes to one region", () => {
    expect(() => new Fib().set("web", [route("iad"), route("iad")])).toThrow("one route per app and region");
  });
});
