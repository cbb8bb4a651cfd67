/** Which machines the slices of a Service stand for. */
import { expect, test } from "vitest";
import { listingOf, type Slice, sliceSchema } from "./slices.ts";

function slice(endpoints: unknown, ports: unknown = [{ port: 80 }], labels: object = {}): Slice {
  const all = { "patina/app": "web", "kubernetes.io/service-name": "front", ...labels };
  const metadata = { namespace: "shop", name: "front-x", resourceVersion: "1", labels: all };
  return sliceSchema.parse({ metadata, addressType: "IPv4", ports, endpoints });
}

const pod = (address: string, conditions?: object) => ({ addresses: [address], conditions, targetRef: { name: "p" } });
const rows = (...slices: Slice[]): string[] =>
  listingOf(slices).services.map(({ id, state, host, port }) => `${id} ${state} ${host} ${port}`);

test.each([
  [undefined, "started"],
  [{ ready: false }, "stopped"],
  [{ ready: true, serving: true, terminating: false }, "started"],
  [{ ready: false, serving: true, terminating: true }, "stopped"],
  [{ ready: true, serving: false, terminating: false }, "stopped"],
])("a pod with the conditions %j is %s", (conditions, state) => {
  expect(rows(slice([pod("10.0.0.1", conditions)]))).toEqual([`shop/front/p ${state} 10.0.0.1 80`]);
});

test("a pod in several slices is one machine, in whichever order they come", () => {
  const slices = [pod("10.0.0.1", { serving: false }), pod("fd00::2"), pod("10.0.0.2")].map((it) => slice([it]));
  for (const order of [slices, slices.toReversed()])
    expect(rows(...order, slice(null, null))).toEqual(["shop/front/p started 10.0.0.2 80"]);
});

test("of several ports, the label or a usual name chooses one, and nothing is guessed", () => {
  const [pods, admin] = [[pod("10.0.0.1")], { name: "admin", port: 9 }];
  const [usual, other] = ["http", "api"].map((name) => [admin, { name, port: 80 }]);
  expect(rows(slice(pods, usual))).toEqual(["shop/front/p started 10.0.0.1 80"]);
  expect(rows(slice(pods, usual, { "patina/port": "admin" }))).toEqual(["shop/front/p started 10.0.0.1 9"]);
  expect(listingOf([slice(pods, other), slice(pods, usual, { "patina/app": "" })])).toEqual({
    services: [],
    problems: [expect.stringContaining("patina/port"), expect.stringContaining("patina/app")],
  });
});

test("only TCP ports count, and a Service without one gets one warning for all its slices", () => {
  const [pods, udp] = [[pod("10.0.0.1")], { name: "dns", port: 53, protocol: "UDP" }];
  expect(rows(slice(pods, [udp, { name: "api", port: 80, protocol: "TCP" }]))).toEqual([
    "shop/front/p started 10.0.0.1 80",
  ]);
  expect(listingOf([slice(pods, [udp]), slice(pods, null), slice(pods, [{ name: "all" }])])).toEqual({
    services: [],
    problems: [expect.stringContaining("shop/front are left out: they have no TCP port")],
  });
});

test("an unready pod fails, and a terminating one does not", () => {
  const all = [{ ready: true }, { ready: false }, { ready: false, terminating: true }];
  expect(all.map((it) => listingOf([slice([pod("10.0.0.1", it)])]).services[0]?.isFailing)).toEqual([
    false,
    true,
    false,
  ]);
});

test("a Service's annotation gives the weight, or else its label, and a bad one is only reported", () => {
  const labelled = [slice([pod("10.0.0.1")], undefined, { "patina/weight": "2" })];
  const annotated = (weight: string) => {
    const metadata = {
      namespace: "shop",
      name: "front",
      resourceVersion: "1",
      annotations: { "patina/weight": weight },
    };
    return listingOf(labelled, new Map([["shop/front", { metadata }]]));
  };
  expect(listingOf(labelled)).toMatchObject({ services: [{ tags: ["patina.weight=2"] }], problems: [] });
  expect(annotated("0.1")).toMatchObject({ services: [{ tags: ["patina.weight=0.1"] }], problems: [] });
  expect(annotated("0")).toMatchObject({
    services: [{ state: "started", tags: ["patina.weight=0.001"] }],
    problems: [expect.stringContaining("patina/weight of the Service shop/front is 0, so the smallest weight")],
  });
  expect(annotated("")).toMatchObject({
    services: [{ state: "started", tags: [] }],
    problems: [expect.stringContaining("patina/weight of the Service shop/front is ignored")],
  });
});
