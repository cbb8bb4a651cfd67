/** Tools that know Patina only by its OpenAPI document. Install both with `pip install schemathesis openapi-python-client`. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { needs } from "@patina/base/testing";
import { CHECKOUT, Fleet, type Host, outputOf, runCommand, withoutTls } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";

const WITHIN_MS = 600_000;
const EXAMPLES = 50;

/** Status 503 says that a feature is off, or that another agent has to be asked. Every other status from 500 is a fault. */
const SETTINGS = `
[checks.not_a_server_error]
expected-statuses = ["2xx", "3xx", "4xx", "503"]
`;

const PROGRAM = `
import sys
from patina_client import AuthenticatedClient
from patina_client.api.default import get_endpoints, get_placement, put_objects, transact
from patina_client.models import Problem, PutObjectsJsonBodyType0

client = AuthenticatedClient(base_url=sys.argv[1], token=sys.argv[2])
row = PutObjectsJsonBodyType0.from_dict({"id": "py-1", "app": "py", "state": "started", "address": "10.0.0.1:80"})
print(put_objects.sync("machines", client=client, body=row).rows_changed)
written = transact.sync(client=client, body=[["UPDATE machines SET address = ? WHERE id = 'py-1'", ["10.0.0.2:81"]]])
placement = get_placement.sync("py", client=client, wait=f"{written.actor_id}:{written.version}")
print(placement.result, placement.regions[0].region, placement.endpoints[0].host, placement.endpoints[0].port)
print(len(get_endpoints.sync("py", client=client).endpoints))
refused = transact.sync(client=client, body=["NONSENSE"])
print(isinstance(refused, Problem), refused.code)
`;

async function startFleet(): Promise<Fleet> {
  const settings = ({ role }: Host) => (role === "global" ? { "ui.enabled": true } : { "history.enabled": true });
  const fleet = await Fleet.start({ hosts: { global: 1, iad: 1 }, machines: 4, settings });
  onTestFinished(async () => fleet.stop());
  return fleet;
}

/** The agent's address as a number, since only Node's programs find the names of the kit's hosts. */
function urlOf(host: Host): string {
  return withoutTls(host.api).replace(host.address, host.ip);
}

test.for(["iad-1", "global-1"])(
  "schemathesis finds no server error, and no answer that the document does not describe, at %s",
  { ...needs("schemathesis"), timeout: WITHIN_MS },
  async (name, { annotate }) => {
    const fleet = await startFleet();
    const host = fleet.host(name);
    const token = await fleet.token(host.cluster, "operate");
    writeFileSync(join(fleet.dir, "schemathesis.toml"), SETTINGS);
    const run = [
      ...["run", `${urlOf(host)}/v1/openapi.json`, "--header", `Authorization: Bearer ${token}`],
      ...["--checks", "not_a_server_error,response_schema_conformance,content_type_conformance"],
      ...["--exclude-by", "/x-patina-endless == true", "--phases", "coverage,fuzzing", "--continue-on-failure"],
      ...["--exclude-operation-id", "enrol"], // It cannot write that body's media type.
      ...["--max-examples", String(EXAMPLES), "--seed", "1", "--generation-database", "none"],
    ];
    const { status, stdout, stderr } = await runCommand("env", ["-C", fleet.dir, "schemathesis", ...run]);
    expect(status, stdout + stderr).toBe(0);
    await annotate(/Test cases:\s+(.*)/.exec(stdout)?.[1] ?? "");
  },
);

test(
  "a generated Python client writes and resolves",
  { ...needs("openapi-python-client"), timeout: WITHIN_MS },
  async () => {
    const fleet = await startFleet();
    const url = urlOf(fleet.host("iad-1"));
    const into = ["--meta", "none", "--output-path", join(fleet.dir, "patina_client")];
    await outputOf(runCommand("openapi-python-client", ["generate", "--url", `${url}/v1/openapi.json`, ...into]));
    const [, example] =
      /```python\n([^]*?)```/.exec(readFileSync(join(CHECKOUT, "ops/guide/use/client.md"), "utf8")) ?? [];
    writeFileSync(join(fleet.dir, "program.py"), `${PROGRAM}\nurl, token = sys.argv[1:]\n${example}`);
    // The generator's own Python has the packages that its clients need.
    const python = 'exec "$(dirname "$(readlink -f "$(command -v openapi-python-client)")")/python3" "$@"';
    const args = [join(fleet.dir, "program.py"), url, await fleet.token("iad", "write")];
    const printed = await outputOf(runCommand("sh", ["-c", python, "sh", ...args]));
    const lines = printed.trim().split("\n");
    expect(lines.slice(0, 4)).toEqual(["1", "found iad 10.0.0.2 81", "1", "True sql-not-allowed"]);
    const running = fleet.machines.running("web").map(({ address }) => address.replace(":", " "));
    expect(lines.slice(4).toSorted()).toEqual(running.toSorted());
  },
);
