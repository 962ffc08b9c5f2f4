import type { ComponentChildren } from 'preact';
import { useId } from 'preact/hooks';
import { Visible } from './visible.tsx';

type Parent = { readonly children: ComponentChildren };

type PanelProps = Parent & {
  readonly title: ComponentChildren;
  readonly note?: ComponentChildren;
  readonly actions?: ComponentChildren;
};

export function Panel({ title, note, actions, children }: PanelProps) {
  const id = useId();
  return (
    <section class="panel" aria-labelledby={id}>
      <div class="panel-head">
        <div>
          <h2 id={id}>{title}</h2>
          {note !== undefined && <p class="muted">{note}</p>}
        </div>
        {actions !== undefined && <div class="actions">{actions}</div>}
      </div>
      {children}
    </section>
  );
}

type Crumb = { readonly label: string; readonly href: string };

/** The heading of a page about one item, with links to the lists that contain it. */
export const ItemHeader = (
  props: Partial<Parent> & {
    readonly crumbs: readonly Crumb[];
    readonly name: string;
    readonly status?: ComponentChildren;
  },
) => (
  <div class="item-head">
    <nav class="crumbs" aria-label="Breadcrumb">
      {props.crumbs.map(({ label, href }) => (
        <a key={href} href={href}>
          <Visible text={label} />
        </a>
      ))}
      <h2>
        <Visible text={props.name} />
      </h2>
      {props.status}
    </nav>
    <div class="actions">{props.children}</div>
  </div>
);

/** Labelled values. Those that are undefined are left out. */
export const Facts = ({
  items,
}: {
  readonly items: Readonly<Record<string, ComponentChildren>>;
}) => (
  <dl class="facts">
    {Object.entries(items)
      .filter(([, value]) => value !== undefined)
      .map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
  </dl>
);

/** A headline figure, for use in a `dl` of class `stats`. */
export const Stat = (
  props: Parent & { readonly label: string; readonly note: ComponentChildren },
) => (
  <div>
    <dt>{props.label}</dt>
    <dd class="stat-value">{props.children}</dd>
    <dd class="muted">{props.note}</dd>
  </div>
);

/** A region that scrolls, with the keyboard too, if its content is too large. */
export const Scroller = (props: Parent & { readonly label: string; readonly class?: string }) => (
  // biome-ignore lint/a11y/noNoninteractiveTabindex: Safari does not focus scrollers by itself
  // biome-ignore lint/a11y/useSemanticElements: the content is not a set of form controls
  <div class={`scroller ${props.class ?? ''}`} role="group" aria-label={props.label} tabIndex={0}>
    {props.children}
  </div>
);
