import type { ComponentChildren } from 'preact';
import { useRef, useState } from 'preact/hooks';
import type { RouteRequest } from '../../api/calls/route-request.ts';
import { type FeedEvent, type FeedOptions, useFeed } from '../api/use-feed.ts';
import { isNotFound } from '../api/use-resource.ts';
import { Icon } from './icon.tsx';
import { Panel, Scroller } from './layout.tsx';
import { ErrorNotice, Loading } from './states.tsx';
import { StateBadge } from './values.tsx';

/** A longer line of a feed or a log is cut until the user opens it. */
export const lineLengthMax = 2000;

type FeedPanelProps = FeedOptions & {
  readonly title: string;
  readonly note: ComponentChildren;
  readonly request: RouteRequest | undefined;
  readonly renderEvent: (event: FeedEvent) => ComponentChildren;
  readonly empty: ComponentChildren;
  readonly actions?: ComponentChildren;
};

/** Shows the latest events of a stream, and scrolls with them unless the user has scrolled up. */
export function FeedPanel(props: FeedPanelProps) {
  const { title, note, request, renderEvent, empty, actions } = props;
  const [isPaused, setPaused] = useState(false);
  const { events, status, error, missing } = useFeed(request, isPaused, props);
  // The page has one banner for a lost connection, and a stream that has no source yet is empty.
  const isErrorShown = error !== undefined && error.code !== 'disconnected' && !isNotFound(error);
  const isOpening = request !== undefined && status === 'connecting' && error === undefined;
  const placeholder = isOpening ? <Loading /> : empty;
  const controls = (
    <>
      {request !== undefined && <StateBadge state={status} />}
      {actions}
      <button type="button" disabled={request === undefined} onClick={() => setPaused(!isPaused)}>
        <Icon name={isPaused ? 'play' : 'pause'} />
        {isPaused ? 'Resume' : 'Pause'}
      </button>
    </>
  );
  return (
    <Panel title={title} note={note} actions={controls}>
      {isErrorShown && <ErrorNotice error={error} />}
      {missing !== undefined && <p class="notice warn">Incomplete: no response from {missing}.</p>}
      {events.length === 0 ? (
        placeholder
      ) : (
        <Lines label={title} events={events} render={renderEvent} />
      )}
    </Panel>
  );
}

function Lines(props: {
  readonly label: string;
  readonly events: readonly FeedEvent[];
  readonly render: FeedPanelProps['renderEvent'];
}) {
  // Parse and render each event once, however often the page updates.
  const lines = useRef(new WeakMap<FeedEvent, ComponentChildren>()).current;
  for (const event of props.events.filter(candidate => !lines.has(candidate))) {
    lines.set(event, <li key={event.number}>{props.render(event)}</li>);
  }
  return (
    <Scroller label={`${props.label} events`} class="feed">
      <ol>{props.events.map(event => lines.get(event))}</ol>
    </Scroller>
  );
}
