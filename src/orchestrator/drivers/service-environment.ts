import type { Work } from '../spec/driver.ts';
import type { ServiceWork } from '../spec/unit-spec.ts';

/** What a service finds in its environment, whatever runs it; `ports` are where it shall listen. */
export function environmentFor(
  { instance, epoch }: Work,
  { name, environment, ports: known }: ServiceWork,
  { node, ports }: { readonly node: string; readonly ports: readonly number[] },
): Readonly<Record<string, string>> {
  const [first] = ports;
  const listening = known.map((port, place) => [`PORT_${port}`, String(ports[place])]);
  return {
    ...environment,
    ...(first === undefined ? {} : { PORT: String(first) }),
    ...Object.fromEntries(listening),
    SERVICE_NAME: name,
    SERVICE_INSTANCE: instance,
    // Greater with every start: other systems can refuse whoever shows an older one.
    SERVICE_EPOCH: String(epoch),
    SERVICE_NODE: node,
  };
}
