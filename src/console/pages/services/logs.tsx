import { useRef } from 'preact/hooks';
import { routeRequest } from '../../../api/calls/route-request.ts';
import type { FeedEvent } from '../../api/use-feed.ts';
import type { Deployment } from '../../model/service-types.ts';
import { useViewState } from '../../state/view-state.ts';
import { FeedPanel, lineLengthMax } from '../../ui/feed-panel.tsx';
import { Empty } from '../../ui/states.tsx';
import { Name } from '../../ui/text.tsx';

const periods = {
  '': 'Latest lines',
  '10m': 'Last 10 minutes',
  '1h': 'Last hour',
  '1d': 'Last day',
};

const renderLine = ({ data }: FeedEvent) => (
  <Name text={JSON.parse(data).line} lengthMax={lineLengthMax} />
);

/** The data is `{"line":"TIME SERVICE INSTANCE | TEXT"}`, and the time is in ISO 8601. */
const getTime = ({ data }: FeedEvent): string => data.slice(0, data.indexOf(' '));

/** The gateway sends the earlier lines of one instance after those of another. */
function compareTimes(a: FeedEvent, b: FeedEvent): number {
  const [first, second] = [getTime(a), getTime(b)];
  return Number(first > second) - Number(first < second);
}

export function Logs({ deployment: { name, services } }: { readonly deployment: Deployment }) {
  const [service, setService] = useViewState(`service of ${name}`, '');
  const [since, setSince] = useViewState(`period of ${name}`, '');
  // A stream covers only the nodes that existed when it opened, so another node reopens it.
  const nodes = useRef(new Set<string>()).current;
  for (const { node } of services.flatMap(({ instances }) => instances))
    if (node !== null) nodes.add(node);
  const query = {
    service: service || undefined,
    since: since || undefined,
    timestamps: true,
    follow: true,
  };
  const filter = (
    <>
      <select
        aria-label="Period"
        value={since}
        onChange={event => setSince(event.currentTarget.value)}
      >
        {Object.entries(periods).map(([value, label]) => (
          <option key={value} value={value}>
            {label}
          </option>
        ))}
      </select>
      <select
        aria-label="Service"
        value={service}
        onChange={event => setService(event.currentTarget.value)}
      >
        <option value="">All services</option>
        {services.map(candidate => (
          <option key={candidate.name}>{candidate.name}</option>
        ))}
      </select>
    </>
  );
  return (
    <FeedPanel
      title="Logs"
      note="The newest output of running and recently ended instances, by time"
      request={routeRequest('GET /v1/deployments/{name}/logs', { params: { name }, query })}
      version={[...nodes].join()}
      compare={compareTimes}
      renderEvent={renderLine}
      actions={filter}
      empty={<Empty title="No output yet" />}
    />
  );
}
