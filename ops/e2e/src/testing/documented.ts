/** Calls an agent, and checks each answer against the OpenAPI document that this agent serves. */
import { must } from "@patina/base";
import { type UrlParameters, type Answer, API, NDJSON, type Route, urlOf } from "@patina/contract";
import { expectThat, type Host } from "@patina/testkit";
import { Ajv2020 } from "ajv/dist/2020.js";

interface Operation {
  readonly operationId: string;
  readonly parameters?: readonly { readonly name: string; readonly in: string }[];
  readonly responses: Readonly<Record<string, { readonly content?: Readonly<Record<string, { schema: object }>> }>>;
}

interface Document {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: object;
}

export interface Asked extends UrlParameters {
  readonly body?: unknown;
  /** A body of another type than JSON. */
  readonly text?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** By default, the route's own. */
  readonly status?: number;
  /** For an endless stream: gets each line, and says whether that is the last one to read. */
  readonly isLast?: (line: Readonly<Record<string, unknown>>) => boolean | Promise<boolean>;
}

export class Documented {
  /** The operations that have given their own answer, and those that have given an error. */
  readonly answered = new Set<string>();
  readonly refused = new Set<string>();
  readonly operations: ReadonlyMap<string, Operation>;
  /** Of the last answer. */
  headers = new Headers();
  readonly #host: Host;
  readonly #components: object;
  readonly #ajv = new Ajv2020({ strict: false, validateFormats: false });

  private constructor(host: Host, { paths, components }: Document) {
    const operations = Object.values(paths).flatMap((item) => Object.values(item));
    this.operations = new Map(operations.map((operation) => [operation.operationId, operation]));
    this.#host = host;
    this.#components = components;
  }

  static async at(host: Host): Promise<Documented> {
    const text = await (await host.fetch(API.getDocument.path)).text();
    return new Documented(host, JSON.parse(text, closed) as Document);
  }

  async call<R extends Route>(route: R, asked: Asked = {}): Promise<Answer<R>> {
    const { name, method, takes } = route;
    const { parameters = [], responses } = must(this.operations.get(name), `${name} at ${this.#host.name}`);
    const sent = [
      ...Object.keys(route === (API.getObject as Route) ? {} : (asked.query ?? {})),
      ...Object.keys(asked.headers ?? {}),
    ];
    for (const given of sent)
      expectThat(
        parameters.some((it) => it.name === given),
        `${name} has no parameter ${given}`,
      );
    const body = asked.text ?? (asked.body === undefined ? undefined : JSON.stringify(asked.body));
    const headers = { "content-type": asked.text === undefined ? "application/json" : (takes ?? ""), ...asked.headers };
    const response = await this.#host.fetch(urlOf(route, asked), {
      method,
      headers,
      redirect: "manual",
      ...(body && { body }),
    });
    const [type = ""] = (response.headers.get("content-type") ?? "").split(";");
    const texts = await textsOf(response, type === NDJSON, asked.isLast);
    const status = asked.status ?? route.status ?? 200;
    expectThat(response.status === status, `${name} answered ${response.status}, not ${status}: ${texts[0]}`);
    this.headers = response.headers;
    (type === "application/problem+json" ? this.refused : this.answered).add(name);
    const { content } = must(responses[response.status] ?? responses["default"], "a response");
    if (content === undefined) return undefined as Answer<R>;
    const { schema } = must(content[type], `${type} as an answer of ${name}`);
    const values = texts.map((text): unknown => (type.includes("json") ? JSON.parse(text) : text));
    for (const value of values) {
      const faults = this.faultsOf(schema, value);
      expectThat(faults.length === 0, `${name}: ${faults.join("; ")} in ${JSON.stringify(value)}`);
    }
    return values[0] as Answer<R>;
  }

  faultsOf(schema: object, value: unknown): string[] {
    const isValid = this.#ajv.compile({ ...schema, components: this.#components });
    return isValid(value)
      ? []
      : (isValid.errors ?? []).map((it) => `${it.instancePath} ${it.message} ${JSON.stringify(it.params)}`);
  }
}

/** The document allows new fields for the sake of old clients. Here a field that it does not name is a fault. */
function closed(_key: string, value: unknown): unknown {
  const isObject = typeof value === "object" && value !== null && "type" in value && value.type === "object";
  return isObject ? { additionalProperties: false, ...value } : value;
}

async function textsOf(response: Response, hasLines: boolean, isLast: Asked["isLast"]): Promise<string[]> {
  if (!hasLines) return [await response.text()];
  const lines: string[] = [];
  let rest = "";
  for await (const piece of must(response.body, "a body").pipeThrough(new TextDecoderStream())) {
    const arrived = (rest + piece).split("\n");
    rest = arrived.pop() ?? "";
    for (const line of arrived.filter((it) => it !== "")) {
      lines.push(line);
      if ((await isLast?.(JSON.parse(line) as Record<string, unknown>)) === true) return lines;
    }
  }
  return lines;
}
