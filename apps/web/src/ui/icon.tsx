const circle = (x: number, y: number, r: number) =>
  `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`;
const RING = circle(12, 12, 9);
const BELL = "M4 17h16l-2-3v-4a6 6 0 0 0-12 0v4zM10 21h4";
const BUBBLE = "M4 20v-8a8 8 0 1 1 8 8z";
const PERSON = `${circle(9, 8, 3.5)}M2.5 20a6.5 6 0 0 1 13 0`;

/** Strokes on a grid of 24 by 24. */
const PATHS = {
  alert: `${RING}M12 7.5v5M12 16v.1`,
  archive: "M3 5h18v4H3zM5 9v10h14V9M10 13h4",
  at: `${circle(12, 12, 3.5)}M15.5 8.5V13a2.75 2.75 0 0 0 5.5 0v-1a9 9 0 1 0-4 7.5`,
  attach: "M20 11l-8 8a5 5 0 0 1-7-7l8-8a3.4 3.4 0 0 1 4.8 4.8l-8 8a1.7 1.7 0 0 1-2.4-2.4L15 7",
  back: "M19 12H5M11 6l-6 6 6 6",
  bell: BELL,
  block: `${RING}M6 6l12 12`,
  bold: "M7 5h6a3.5 3.5 0 0 1 0 7H7h7a3.5 3.5 0 0 1 0 7H7z",
  camera: `M3 8h4l2-3h6l2 3h4v11H3z${circle(12, 13, 3)}`,
  chat: BUBBLE,
  check: "M5 13l4 4L19 7",
  checks: "M2 13l4 4L16 7M11.5 16.5l.5.5L22 7",
  clock: `${RING}M12 7v5l3 2`,
  close: "M6 6l12 12M18 6L6 18",
  code: "M8 7l-5 5 5 5M16 7l5 5-5 5",
  copy: "M9 9h11v11H9zM5 15H4V4h11v1",
  device: "M5 5h14v11H5zM2 19h20",
  down: "M6 9l6 6 6-6",
  download: "M12 4v11M7 10l5 5 5-5M5 20h14",
  edit: "M4 20l1-5L16 4l4 4L9 19zM13.5 6.5l4 4",
  file: "M6 3h8l5 5v13H6zM13 3v6h6",
  filter: "M4 7h16M7 12h10M10 17h4",
  flag: "M5 21V4h14l-3 5 3 5H5",
  format: "M2 18L7 6l5 12M4 14h6M21 11v7" + circle(18, 15, 3),
  forward: "M14 6l6 6-6 6M20 12h-9a7 7 0 0 0-7 7",
  group: `${PERSON}M16 4.8a3.5 3.5 0 0 1 0 6.4M18.5 15a6 6 0 0 1 3 5`,
  inbox: "M3 13l3-8h12l3 8v6H3zM3 13h5l1 3h6l1-3h5",
  info: `${RING}M12 11v5.5M12 8v.1`,
  invite: `${PERSON}M19 8v6M16 11h6`,
  italic: "M10 5h8M6 19h8M14 5l-4 14",
  key: `${circle(8, 16, 4)}M11 13l9-9M16 8l3 3`,
  leave: "M10 4H5v16h5M10 12h11M17 8l4 4-4 4",
  left: "M15 6l-6 6 6 6",
  link: "M9 15l6-6M11 6l1.5-1.5a4.9 4.9 0 0 1 7 7L18 13M13 18l-1.5 1.5a4.9 4.9 0 0 1-7-7L6 11",
  lock: "M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4",
  microphone: "M9 6a3 3 0 0 1 6 0v5a3 3 0 0 1-6 0zM5.5 11a6.5 6.5 0 0 0 13 0M12 18v3",
  more: circle(5, 12, 0.8) + circle(12, 12, 0.8) + circle(19, 12, 0.8),
  muted: `${BELL}M4 3l16 18`,
  notes: "M6 4h12v17l-6-4-6 4z",
  pause: "M8 6h1.5v12H8zM14.5 6H16v12h-1.5z",
  picture: `M4 4h16v16H4zM4 17l5-5 8 8M14 16l2-2 4 4${circle(15, 9, 1)}`,
  pin: "M8 3h8M9.5 3v6L6 14h12l-3.5-5V3M12 14v7",
  play: "M8 5l11 7-11 7z",
  plus: "M12 5v14M5 12h14",
  reply: "M10 6l-6 6 6 6M4 12h9a7 7 0 0 1 7 7",
  right: "M9 6l6 6-6 6",
  search: `${circle(11, 11, 6.5)}M16 16l4.5 4.5`,
  send: "M12 19V5M6 11l6-6 6 6",
  settings:
    circle(12, 12, 2.8) +
    "M9.4 5.6 10 2.6 14 2.6 14.6 5.6 16.2 6.6 19.1 5.6 21.1 9 18.8 11 18.8 13 21.1 15 19.1 18.4 16.2 17.4 " +
    "14.6 18.4 14 21.4 10 21.4 9.4 18.4 7.8 17.4 4.9 18.4 2.9 15 5.2 13 5.2 11 2.9 9 4.9 5.6 7.8 6.6z",
  smile: `${RING}M8.5 14.5a4.5 4.5 0 0 0 7 0M9 9.5v.5M15 9.5v.5`,
  star: "M12 3l2.8 5.9 6.2.8-4.5 4.4 1.1 6.4-5.6-3.1-5.6 3.1 1.1-6.4L3 9.7l6.2-.8z",
  strike: "M4 12h16M17 7c-1-3-10-3-10 1.5S17 11 17 15.5 8 20 7 17",
  thread: `${BUBBLE}M9 10h6M9 14h4`,
  trash: "M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13",
  up: "M6 15l6-6 6 6",
};

export type IconName = keyof typeof PATHS;

/** These point along the line, so a right-to-left language mirrors them. */
const MIRRORED: IconName[] = ["back", "forward", "leave", "left", "reply", "right"];

/** An icon. Screen readers skip it unless it has a label. */
export function Icon({ name, label }: { name: IconName; label?: string }) {
  return (
    <svg
      class={MIRRORED.includes(name) ? "icon mirrored" : "icon"}
      viewBox="0 0 24 24"
      role={label ? "img" : undefined}
      aria-hidden={!label}
    >
      {label && <title>{label}</title>}
      <path d={PATHS[name]} />
    </svg>
  );
}
