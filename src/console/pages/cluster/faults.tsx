import { useEffect, useState } from 'preact/hooks';
import { routeRequest } from '../../../api/calls/route-request.ts';
import { get } from '../../api/http.ts';
import type { Write } from '../../api/writer.ts';
import type { Faults, Link } from '../../model/cluster-types.ts';
import { includesLink, isCompact, listLinks } from '../../model/topology.ts';
import { useAccess } from '../../state/session.ts';
import { Action, type ActionContext } from '../../ui/action.tsx';
import { Icon, type IconName } from '../../ui/icon.tsx';

type ProcessAction = 'kill' | 'pause' | 'resume' | 'restart';

const needs = ['cluster:admin'] as const;

const control = (write: Write, server: string, action: ProcessAction): Promise<unknown> =>
  write(`POST /v1/dev/faults/servers/{server}/${action}`, { params: { server } });

const setCut = (write: Write, [from, to]: Link, isCut: boolean): Promise<unknown> =>
  write(`${isCut ? 'PUT' : 'DELETE'} /v1/dev/faults/cuts/{from}/{to}`, { params: { from, to } });

type Props = { readonly faults: Faults };

/** Buttons that kill, pause and restart a server. They need no confirmation, as no data is lost. */
export function ProcessControls({ server, faults }: Props & { readonly server: string }) {
  const state = faults.servers.find(({ id }) => id === server)?.state;
  if (state === undefined) return null;
  const isLast = !faults.servers.some(other => other.id !== server && other.state === 'running');
  const lastObstacle = isLast ? 'One server must keep running' : undefined;
  const obstacle = state === 'stopped' ? 'The server is stopped' : lastObstacle;
  const button = (label: Capitalize<ProcessAction>, icon: IconName, reason?: string) => (
    <Action
      class="quiet"
      isIconOnly
      label={label}
      icon={icon}
      needs={needs}
      subject={server}
      obstacle={reason}
      run={({ write }) => control(write, server, label.toLowerCase() as ProcessAction)}
    />
  );
  return (
    <span class="process-controls">
      {button('Kill', 'power', obstacle)}
      {state === 'paused'
        ? button('Resume', 'play')
        : faults.can_pause && button('Pause', 'pause', obstacle)}
      {button('Restart', 'restart')}
    </span>
  );
}

/** A button on a link of the replication tree that cuts or heals it. */
export function LinkControl({ link, faults }: Props & { readonly link: Link }) {
  const isCut = includesLink(faults.cuts, link);
  return (
    <Action
      class={`link-mark ${isCut ? 'bad' : ''}`}
      isIconOnly
      icon={isCut ? 'close' : 'cut'}
      label={isCut ? 'Heal' : 'Cut'}
      subject={`the link between ${link.toSorted().join(' and ')}`}
      needs={needs}
      run={({ write }) => setCut(write, link, !isCut)}
    />
  );
}

export function FaultBar({ faults }: Props) {
  const downServers = faults.servers.filter(
    ({ state }) => state === 'paused' || state === 'stopped',
  );
  const healAll = async ({ write }: ActionContext): Promise<void> => {
    for (const link of faults.cuts) await setCut(write, link, false);
    for (const { id, state } of downServers)
      await control(write, id, state === 'paused' ? 'resume' : 'restart');
  };
  const ids = faults.servers.map(({ id }) => id);
  // A large cluster has too many links for a button each. The tree's arrows have their own.
  const links = isCompact(ids.length) ? faults.cuts : listLinks(ids);
  return (
    <fieldset class="fault-bar">
      <legend>Inject faults</legend>
      {links.map(link => {
        const isCut = includesLink(faults.cuts, link);
        return (
          <Action
            key={link.join()}
            class={isCut ? 'pressed bad' : ''}
            label={`${isCut ? 'Heal' : 'Cut'} ${link.join('–')}`}
            needs={needs}
            run={({ write }) => setCut(write, link, !isCut)}
          />
        );
      })}
      <Action
        label="Heal all"
        needs={needs}
        obstacle={faults.cuts.length + downServers.length === 0 ? 'There are no faults' : undefined}
        run={healAll}
      />
      <TrafficButton />
    </fieldset>
  );
}

const trafficKey = 'demo/test-writes';
const trafficPauseMs = 40;
const trafficTtlSeconds = 10;

/** Writes one expiring key repeatedly, so that there is something to replicate. */
function TrafficButton() {
  const [isOn, setOn] = useState(false);
  useEffect(() => {
    let isCancelled = !isOn;
    const write = async (): Promise<void> => {
      while (!isCancelled) {
        // Writes are expected to fail during a fault, which the throughput chart shows.
        await get(
          routeRequest('PUT /v1/kv/{key}', {
            params: { key: trafficKey },
            query: { ttl: trafficTtlSeconds },
            text: JSON.stringify({ at: new Date() }),
          }),
        ).catch(() => undefined);
        await new Promise(resolve => setTimeout(resolve, trafficPauseMs));
      }
    };
    void write();
    return () => {
      isCancelled = true;
    };
  }, [isOn]);
  return (
    <button
      type="button"
      class={isOn ? 'pressed accent' : ''}
      aria-pressed={isOn}
      title={`Writes the key ${trafficKey} while this page is open`}
      disabled={!useAccess().can('keys:write', trafficKey)}
      onClick={() => setOn(!isOn)}
    >
      <Icon name={isOn ? 'pause' : 'play'} />
      Test writes
    </button>
  );
}
