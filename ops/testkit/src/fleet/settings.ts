/** Changes keys of an agent's configuration. */
import { parse, stringify } from "smol-toml";

/** Values by their whole key, such as `checkpoint.schedule`. `undefined` removes a key or a section. */
export type Settings = Readonly<Record<string, unknown>>;

type Section = Record<string, unknown>;

export function withSettings(toml: string, settings: Settings): string {
  const config: Section = parse(toml);
  for (const [key, value] of Object.entries(settings)) {
    const path = key.split(".");
    const last = path.pop() ?? key;
    const section = path.reduce((above, name) => (above[name] ??= {}) as Section, config);
    if (value === undefined) delete section[last];
    else section[last] = value;
  }
  return stringify(config);
}
