pabal_folder(metadata NO_EXCEPTIONS LINKS record wire security base USES re2::re2
    COLD
        links.cc metric_subscription.cc setting_review.cc setting_slips.cc tiers.cc)
