/* page_assets.c - the files of web/ as bytes of the program, so that a site needs nothing else. */
#include "text/page_html.h"

static const uint8_t css[] = {
#embed "web/wire.css"
};
static const uint8_t js[] = {
#embed "web/wire.js"
};

void page_assets(struct page_asset assets[PAGE_ASSETS])
{
    assets[0] = (struct page_asset){"wire.css", view_of(css, sizeof(css))};
    assets[1] = (struct page_asset){"wire.js", view_of(js, sizeof(js))};
}
