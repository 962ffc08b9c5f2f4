import { useState } from 'preact/hooks';
import { formatCount, truncate } from '../model/format.ts';
import { Scroller } from './layout.tsx';
import { Visible } from './visible.tsx';

/* Components that show a user's text as it is stored. A long text is cut until the user opens it. */

const nameLengthMax = 300;
/** Longer text takes the browser seconds to lay out. */
const codeLengthMax = 100_000;

function useExpandable(text: string, lengthMax: number) {
  const [isWhole, setWhole] = useState(false);
  const toggle = text.length > lengthMax && (
    <button type="button" class="expand" onClick={() => setWhole(!isWhole)}>
      {isWhole ? 'Show less' : `Show all ${formatCount(text.length)} characters`}
    </button>
  );
  return { content: <Visible text={isWhole ? text : truncate(text, lengthMax)} />, toggle };
}

/** Shows a name or a value within a line. */
export function Name(props: {
  readonly text: string;
  readonly href?: string | undefined;
  readonly lengthMax?: number;
}) {
  const { text, href, lengthMax = nameLengthMax } = props;
  const { content, toggle } = useExpandable(text, lengthMax);
  return (
    <span class="name">
      {href === undefined ? content : <a href={href}>{content}</a>}
      {toggle}
    </span>
  );
}

/** Shows a value as a block. */
export function Code({ label, text }: { readonly label: string; readonly text: string }) {
  const { content, toggle } = useExpandable(text, codeLengthMax);
  return (
    <>
      <Scroller label={label} class="code">
        <pre>{text === '' ? <i class="muted">empty</i> : content}</pre>
      </Scroller>
      {toggle && <p class="panel-note">{toggle}</p>}
    </>
  );
}
