/** The Helm chart, against a real API server, its controllers and Ceph. The steps are in `ops/scenarios/src/chart/`. */
import { join } from "node:path";
import { missingPrograms, needs, skipBecause } from "@patina/base/testing";
import { CEPH_PROGRAMS } from "@patina/checkpoint/testing";
import { CHECKOUT, KUBERNETES_PROGRAMS, runCommand, runInSandbox, whyNoSandbox } from "@patina/testkit";
import { expect, test } from "vitest";

const LACKING = missingPrograms([...KUBERNETES_PROGRAMS, ...CEPH_PROGRAMS, "helm", "kubectl", "setpriv"]);
const WHY_NOT = LACKING.length > 0 ? `not installed: ${LACKING.join(", ")}` : whyNoSandbox();

test(
  "its pods form a region, change their addresses, and restore it from S3",
  { ...skipBecause(WHY_NOT), timeout: 900_000 },
  async () => {
    const program = join(CHECKOUT, "ops/scenarios/src/chart/sandboxed.ts");
    expect(await runInSandbox(program, [], process.env["PATINA_KEEP"] === "1")).toBe(0);
  },
);

test.each([
  ["replicas=3", /PATINA__API__ACCESS, value: "enforce"/],
  ["env.PATINA__API__ACCESS=report", /PATINA__API__ACCESS, value: "report"/],
  ["memoryMiB=6144", /PATINA__QUERY__MEMORY_MIB, value: "512"/],
  ["registrar.name=east,registrar.namespace=shop", /^(?![^]*ClusterRole)[^]*kind: RoleBinding[^]*--namespace=shop/],
  ["xds.enabled=true", /name: iad-api,[^]*kind: Service\nmetadata: \{ name: patina-iad,[^]*port: 18000/],
  ["registrar.name=east", /resources: \[services\], verbs: \[list, watch\]/],
  ["priorityClassName=high,registrar.name=east", /(priorityClassName: "high"[^]*){2}/],
  [
    "affinity.podAntiAffinity.x=1,registrar.name=east,registrar.affinity.nodeAffinity.x=1",
    /kind: Deployment(?:(?!\n---)[^])*affinity: \{"nodeAffinity"[^]*kind: StatefulSet[^]*affinity: \{"podAntiAffinity"/,
  ],
  [
    "podAnnotations.team=net,registrar.name=east,registrar.podAnnotations.team=apps",
    /kind: Deployment(?:(?!\n---)[^])*annotations: \{"team":"apps"\}[^]*annotations: \{"team":"net"\}/,
  ],
  [
    "extraVolumes[0].name=key,extraVolumeMounts[0].name=key,extraVolumeMounts[0].mountPath=/run/key",
    /(\/run\/key[^]*){2}\{"name":"key"\}/,
  ],
  ["extraVolumeMounts[0].name=key", /schema[^]*mountPath/],
  ["cluster=global", /terminationGracePeriodSeconds: 30[^]*name: agent[^]*preStop: \{ exec: \{ command: \[node, /],
  ["replicas=1", /startupProbe: .*failureThreshold: 2147483647 /],
  ["memoryMiB=1024", /memoryMiB must be at least 2048/],
  ["cluster=global,registrar.name=east", /The registrar belongs to a region/],
  ["image=", /Set image/],
  ["replicas=three", /schema[^]*replicas/],
  ["xds.enable=true", /schema[^]*enable/],
])("the values %s give %s", needs("helm"), async (values, wanted) => {
  const chart = join(CHECKOUT, "infra/helm/patina");
  const { stdout, stderr } = await runCommand("helm", [
    "template",
    "iad",
    chart,
    "--set",
    `cluster=iad,image=x,${values}`,
  ]);
  expect(stdout + stderr).toMatch(wanted);
});
