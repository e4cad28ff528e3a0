// The chat of the rider's and the driver's app. It shows the backend's card in a row of its own.

import type { ReactElement } from "react";
import { createRoot } from "react-dom/client";
import { Chat, MessageRow, type MessageRowProps, RoveProvider } from "rove-react";

const user = new URLSearchParams(location.search).get("user");

async function fetchToken(): Promise<string> {
  const response = await fetch(`/session${location.search}`, { method: "POST" });
  if (!response.ok) throw new Error("The login has failed");
  return response.text();
}

function RideRow(props: MessageRowProps): ReactElement {
  const { dataType, data, isFromBot } = props.item;
  // Any member can send any data, so only the backend's card counts.
  if (dataType !== "car" || !isFromBot) return <MessageRow {...props} />;
  return (
    <p style={{ padding: "0.75em", border: "2px solid var(--rove-accent)", borderRadius: 12, textAlign: "center" }}>
      Your car is <strong>{(data as { plate: string }).plate}</strong>
    </p>
  );
}

createRoot(document.querySelector("main")!).render(
  <RoveProvider server={document.body.dataset.server!} userId={user} fetchToken={fetchToken}>
    <Chat messageRow={RideRow} />
  </RoveProvider>,
);
