/** Sends GET requests to the API of Docker or Podman, over a Unix socket or TCP, for `patina register --docker`. */
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { json } from "node:stream/consumers";

const TIMEOUT_MS = 10_000;

export class DockerApi {
  /** The path of a socket, or an `http://` URL. */
  readonly address: string;
  /** Whether any response has had Podman's version header. */
  isPodman = false;

  constructor(socketOrTcpUrl: string) {
    this.address = socketOrTcpUrl.replace(/^unix:(\/\/)?/, "").replace(/^tcp:/, "http:");
  }

  /** Returns undefined for status 404, as when a container has just been removed. */
  async read<T>(path: string): Promise<T | undefined> {
    const response = await this.open(path, AbortSignal.timeout(TIMEOUT_MS));
    this.isPodman ||= "libpod-api-version" in response.headers;
    if (response.statusCode === 200) return (await json(response)) as T;
    if (response.resume().statusCode === 404) return undefined;
    throw new Error(`${this.address} answers ${path} with status ${response.statusCode}`);
  }

  async open(path: string, signal: AbortSignal): Promise<IncomingMessage> {
    const request = this.address.startsWith("http:")
      ? get(new URL(path, this.address), { signal })
      : get({ socketPath: this.address, path, signal });
    request.on("error", () => undefined); // A later error also ends the response.
    return ((await once(request, "response")) as [IncomingMessage])[0];
  }
}
