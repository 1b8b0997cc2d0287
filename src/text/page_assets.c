/* page_assets.c - the files of web/ as bytes of the program, so that a site needs nothing else. The
 * path is from the root of the tree, where the Makefile compiles. */
#include "text/embed.h"
#include "text/page_html.h"

EMBED(page_css, "web/wire.css");
EMBED(page_js, "web/wire.js");

void page_assets(struct page_asset assets[PAGE_ASSETS])
{
    assets[0] = (struct page_asset){
        "wire.css", view_of(page_css_start, (uint32_t)(page_css_end - page_css_start))};
    assets[1] = (struct page_asset){
        "wire.js", view_of(page_js_start, (uint32_t)(page_js_end - page_js_start))};
}
