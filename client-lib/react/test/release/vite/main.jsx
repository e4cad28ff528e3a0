import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { Chat, RoveProvider } from "rove-react";
import "rove-react/style.css";

const query = new URLSearchParams(location.search);

createRoot(document.querySelector("main")).render(
    <StrictMode>
        <RoveProvider server={query.get("server")} userId="ria" fetchToken={() => query.get("token")}>
            <Chat conversationKey="order-1" />
        </RoveProvider>
    </StrictMode>,
);
