/** Changes keys of an agent's configuration. */
import { parse, stringify } from "smol-toml";

/** Values by their whole key, such as `checkpoint.schedule`. `undefined` removes a key or a section. */
export type Settings = Readonly<Record<string, unknown>>;

/** Lets the programs of this computer in without a credential, as the fleet of `npm start` does. */
export const NO_CREDENTIALS: Settings = { "api.anonymous": "operate" };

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
