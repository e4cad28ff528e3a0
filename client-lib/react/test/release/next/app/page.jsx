// A server component. The provider gets a server action as `fetchToken`.

import { Chat, RoveProvider } from "rove-react";

export default async function Page({ searchParams }) {
    const { server, token } = await searchParams;
    async function fetchToken() {
        "use server";
        return token;
    }
    return (
        <RoveProvider server={server} userId="ria" fetchToken={fetchToken}>
            <Chat conversationKey="order-1" />
        </RoveProvider>
    );
}
