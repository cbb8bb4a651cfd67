/** Java's default client and `curl --http2` offer an upgrade to HTTP/2 with their plain requests, which agents ignore. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { needs } from "@patina/base/testing";
import { type Fleet, outputOf, runCommand } from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

interface Request {
  readonly url: string;
  /** The path of the body. A request without one is a GET. */
  readonly file?: string;
  readonly isChunked?: boolean;
}

/** Sends the requests in order, and prints each response's body and then its status. */
type Client = (requests: readonly Request[], token: string) => Promise<string>;

const JAVA = `import java.io.*; import java.net.URI; import java.net.http.*; import java.nio.file.*;
public class Send {
  public static void main(String[] args) throws Exception {
    var client = HttpClient.newHttpClient();
    for (int i = 1; i < args.length; i += 3) {
      var request = HttpRequest.newBuilder(URI.create(args[i])).header("Authorization", "Bearer " + args[0]);
      if (!args[i + 1].isEmpty()) {
        byte[] body = Files.readAllBytes(Path.of(args[i + 1]));
        request.header("Content-Type", "application/json").POST(Boolean.parseBoolean(args[i + 2])
          ? HttpRequest.BodyPublishers.ofInputStream(() -> new ByteArrayInputStream(body))
          : HttpRequest.BodyPublishers.ofByteArray(body));
      }
      var response = client.send(request.build(), HttpResponse.BodyHandlers.ofString());
      System.out.println(response.body() + "status " + response.statusCode());
    }
  }
}`;
/** Large enough that curl asks for permission before it sends the body, and that the agent budgets its memory. */
const LARGE_ROWS = 20;
const LARGE_BYTES = 100_000;

let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 1 });
});

afterAll(async () => fleet.stop());

const java: Client = async (requests, token) => {
  const args = requests.flatMap(({ url, file = "", isChunked = false }) => [url, file, `${isChunked}`]);
  return outputOf(runCommand("java", ["-XX:TieredStopAtLevel=1", fileWith("Send.java", JAVA), token, ...args]));
};

const curl: Client = async (requests, token) => {
  const args = requests.flatMap(({ url, file, isChunked = false }) => [
    ...["--next", "--http2", "--silent", "--noproxy", "*", "--oauth2-bearer", token],
    ...(file === undefined ? [] : ["--header", "Content-Type: application/json", "--data-binary", `@${file}`]),
    ...(isChunked ? ["--header", "Transfer-Encoding: chunked"] : []),
    ...["--write-out", "status %{http_code}\\n", url],
  ]);
  return outputOf(runCommand("curl", args.slice(1)));
};

function fileWith(name: string, text: string): string {
  writeFileSync(join(fleet.dir, name), text);
  return join(fleet.dir, name);
}

/** Relays to the agent. `sent` has what the client has sent on each of its connections. */
async function startRelay(): Promise<{ url: string; sent: string[] }> {
  const { ip, ports } = fleet.host("iad-1");
  const sent: string[] = [];
  const relay = createServer((client) => {
    const at = sent.push("") - 1;
    const agent = connect(ports.api, ip).on("error", () => client.destroy());
    client.on("data", (bytes) => (sent[at] += String(bytes))).on("error", () => agent.destroy());
    client.pipe(agent).pipe(client);
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void relay.close());
  return { url: `http://127.0.0.1:${(relay.address() as AddressInfo).port}`, sent };
}

async function expectOneConnection(app: string, client: Client): Promise<void> {
  const { url, sent } = await startRelay();
  const write = (name: string, rows: number, bytes: number, isChunked: boolean): Request => {
    const insert = "INSERT INTO machines (id, app, meta) VALUES (?, ?, json_object('text', ?))";
    const statements = Array.from({ length: rows }, (_, n) => [
      insert,
      [`${app}-${name}-${n}`, app, "x".repeat(bytes)],
    ]);
    return { url: `${url}/v1/transactions`, file: fileWith(name, JSON.stringify(statements)), isChunked };
  };
  const totals = ["SELECT count(*), sum(length(meta ->> 'text')) FROM machines WHERE app = ?", [app]];
  const requests = [
    write("small", 1, 1, false),
    write("large", LARGE_ROWS, LARGE_BYTES, false),
    write("small-chunked", 1, 1, true),
    write("large-chunked", LARGE_ROWS, LARGE_BYTES, true),
    { url: `${url}/v1/queries`, file: fileWith("query", JSON.stringify(totals)) },
    { url: `${url}/v1/apps` },
    { url: `${url}/livez` },
  ];

  const printed = await client(requests, await fleet.token("iad", "write"));
  expect(printed.match(/status \d+$/gm), printed).toEqual(requests.map(() => "status 200"));
  expect(printed).toContain(`[${2 * (LARGE_ROWS + 1)},${2 * (LARGE_ROWS * LARGE_BYTES + 1)}]`);
  expect(sent).toHaveLength(1);
  expect(sent[0]?.match(/^upgrade: h2c\r$/gim)).toHaveLength(requests.length);
  expect(sent[0]?.match(/^transfer-encoding: chunked\r$/gim)).toHaveLength(2);
}

test("Java's default client writes and queries on one connection", needs("java", "javac"), async () =>
  expectOneConnection("java", java),
);

test("curl --http2 writes and queries on one connection", needs("curl"), async () => expectOneConnection("curl", curl));
